/** Show and save the page of a report. The policy of the web UI forbids markup and inline styles, so it is built from data. */
import type { Schema } from "../../lib/api";

type ReportPage = Schema["ReportPage"];
const SVG = "http://www.w3.org/2000/svg";

function built(content: Schema["PageElement"] | string): Node | string {
  if (typeof content === "string") return content;
  const element = ["svg", "path"].includes(content.tag) ? document.createElementNS(SVG, content.tag) : document.createElement(content.tag);
  for (const [name, value] of Object.entries(content.attributes)) element.setAttribute(name, value);
  element.append(...content.children.map(built));
  return element;
}

/** Return the attachment that shows a page in an element, apart from the styles of the web UI. */
export const showing = (page: ReportPage) => (host: HTMLElement) => {
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(page.style);
  root.adoptedStyleSheets = [sheet];
  root.replaceChildren(built(page.body));
};

export function download(page: ReportPage): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([page.file], { type: "text/html" }));
  link.download = page.name;
  link.click();
  URL.revokeObjectURL(link.href);
}
