/**
 * The agent's API. Its types in `schema.d.ts` are generated from `openapi.json`.
 *
 * URLs are relative to the page: `get("/nodes/{node}/disks/multipath", { path: { node } })`.
 */
import type { components, paths } from "./schema";
import { texts } from "./texts";
import { forForm, withLocalTime } from "./wording";

export type Schema = components["schemas"];
/** `digest`: with it, a request confirms this plan and no other. */
export type Plan = Schema["ChangePlan"] & { digest?: string | undefined };
type Planned = Pick<Schema["Failure"], "plan" | "plan-digest">;
export type Fields = Record<string, unknown>;
type Method = "get" | "post" | "put" | "delete";
/** The API paths with this method. */
type PathsOf<M extends Method> = {
  [P in keyof paths]: paths[P] extends Record<M, { responses: unknown }> ? P : never;
}[keyof paths];
type Operation<P extends keyof paths, M extends Method> = paths[P][M];
type Data<O> = O extends { responses: { 200: { content: { "application/json": { data: infer D } } } } } ? D : unknown;
type Body<O> = O extends { requestBody?: { content: { "application/json": infer B } } } ? B : never;

/** Options of a call. `seconds`: the deadline. `signal`: cancels the call. */
export interface Asked<B = never> {
  path?: Record<string, string>;
  query?: Record<string, string | number | boolean | readonly string[] | undefined>;
  body?: B;
  headers?: Record<string, string>;
  seconds?: number;
  signal?: AbortSignal;
}

/** A failed call. `status` 0: no response. `errors`: messages by parameter. `plan`: that of a refused change. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
    readonly errors: Record<string, string> = {},
    readonly code = "",
    readonly plan: Plan | null = null,
  ) {
    super(message);
  }
}

const DEADLINE_SECONDS = 15;
/** A change can wait until one node has tried it and the others were watched. */
const CHANGE_SECONDS = 150;
let csrf: string | null = null;
/** With this header, the agent uses the cookie of Proxmox VE. */
export const WITH_TICKET = { "x-pathfleet-proxmox": "1" };
let proxmox = false;
let refused: (error: ApiError) => void = () => {};

/** Set the header of all changes, whether Proxmox VE identifies the user, and the function that handles an expired session. */
export function configure(next: { csrf?: string | null; proxmox?: boolean; refused?: (error: ApiError) => void }): void {
  if (next.proxmox !== undefined) proxmox = next.proxmox;
  if (next.csrf !== undefined) csrf = next.csrf;
  if (next.refused) refused = next.refused;
}

export function get<P extends PathsOf<"get">>(path: P, asked: Asked = {}): Promise<Data<Operation<P, "get">>> {
  return ask("GET", path, asked) as Promise<Data<Operation<P, "get">>>;
}

export function post<P extends PathsOf<"post">>(
  path: P,
  asked: Asked<Body<Operation<P, "post">>> = {},
): Promise<Data<Operation<P, "post">>> {
  return ask("POST", path, asked) as Promise<Data<Operation<P, "post">>>;
}

/** A change as a value, so that its preview and its request cannot differ. `T` is the `data` of its answer. */
export interface Wish<T> extends Pick<Asked, "path" | "seconds"> {
  method: string;
  route: string;
  fields: Fields;
  readonly data?: T;
}
type FieldsOf<O, M> = M extends "delete" ? Asked["query"] : Partial<Body<O>>;

export function wish<M extends Exclude<Method, "get">, P extends PathsOf<M>>(
  method: M,
  route: P,
  fields: FieldsOf<Operation<P, M>, M>,
  asked: Pick<Asked, "path" | "seconds"> = {},
): Wish<Data<Operation<P, M>>> {
  return { method: method.toUpperCase(), route, fields: fields as Fields, ...asked };
}

/** Send a change with `more` fields, and return its answer. The server refuses any plan but the `confirmed` one. Throws ApiError. */
export async function attempt<T>(
  { method, route, fields, ...asked }: Wish<T>,
  more: Fields,
  confirmed: Plan | null = null,
): Promise<{ data: T; plan: Plan | null }> {
  const all = { ...fields, ...more };
  const query = { "plan-digest": confirmed?.digest };
  const answer = await envelope(
    method,
    route,
    method === "DELETE" ? { ...asked, query: { ...(all as Asked["query"]), ...query } } : { ...asked, query, body: all },
  );
  return { data: answer.data as T, plan: worded(answer) };
}

/** Return the URL of an API path. */
export function address(path: string, asked: Pick<Asked, "path" | "query"> = {}): string {
  const filled = path.replace(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(asked.path?.[name] ?? ""));
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(asked.query ?? {}))
    if (Array.isArray(value)) for (const each of value as readonly string[]) query.append(name, each);
    else if (value !== undefined) query.set(name, String(value));
  const text = query.toString();
  return `api2/json${filled}${text ? `?${text}` : ""}`;
}

/** Send a request and return a successful response. Throws ApiError. */
export async function request(method: string, path: string, asked: Asked<unknown> = {}): Promise<Response> {
  const headers = new Headers({ ...(proxmox ? WITH_TICKET : {}), ...asked.headers });
  if (asked.body !== undefined) headers.set("content-type", "application/json");
  if (csrf !== null && method !== "GET") headers.set("x-pathfleet-csrf", csrf);
  const signals = [...(asked.signal ? [asked.signal] : [])];
  if (asked.seconds !== Infinity)
    signals.push(AbortSignal.timeout((asked.seconds ?? (method === "GET" ? DEADLINE_SECONDS : CHANGE_SECONDS)) * 1000));
  let response: Response;
  try {
    response = await fetch(address(path, asked), {
      method,
      headers,
      body: asked.body === undefined ? null : JSON.stringify(asked.body),
      cache: "no-store",
      credentials: "same-origin",
      redirect: "error",
      signal: AbortSignal.any(signals),
    });
  } catch (error) {
    throw new ApiError(0, texts.unreachable(error instanceof Error ? error.message : String(error)));
  }
  if (response.ok) return response;
  const error = await failure(response, Boolean(({ ...asked.query, ...(asked.body as Fields) } as Fields)["dry-run"]));
  // A late rejection of the ticket must not end a session that a token has begun since.
  if (response.status === 401 && headers.has("x-pathfleet-proxmox") === proxmox) refused(error);
  throw error;
}

async function ask(method: string, path: string, asked: Asked<unknown>): Promise<unknown> {
  return (await envelope(method, path, asked)).data;
}

async function envelope(method: string, path: string, asked: Asked<unknown>): Promise<{ data: unknown } & Planned> {
  const response = await request(method, path, asked);
  try {
    return await response.json();
  } catch (error) {
    throw new ApiError(0, error instanceof Error ? error.message : String(error));
  }
}

function worded({ plan, "plan-digest": digest }: Planned): Plan | null {
  if (!plan) return null;
  const all: Plan = JSON.parse(JSON.stringify(plan), (_, value: unknown) => (typeof value === "string" ? forForm(value) : value));
  // steps quote what users have typed
  return { ...all, changes: plan.changes.map(withLocalTime), digest };
}

async function failure(response: Response, isPreview: boolean): Promise<ApiError> {
  try {
    const { cause, message = response.statusText, errors = {}, code, ...rest } = (await response.json()) as Partial<Schema["Failure"]>;
    // for the other steps, the page has a field, a button or the sign-in form
    const step = code === "forbidden" ? (texts.wording.steps[rest["next-step"] ?? ""] ?? "") : "";
    const byField = Object.fromEntries(Object.entries(errors).map(([field, why]) => [field, forForm(why, isPreview)]));
    return new ApiError(response.status, forForm(cause ?? message, isPreview) + step, byField, code, worded(rest));
  } catch {
    return new ApiError(response.status, `${response.status} ${response.statusText}`);
  }
}
