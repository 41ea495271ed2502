/** What a chart draws: lines, and marks behind them. A place is the number of a point on the time axis. */
export interface Line {
  id: string;
  label: string;
  color: string;
  isDashed: boolean;
  /** null is a gap. */
  values: (number | null)[];
  /** Return the value at a place in words, or why there is none. */
  reading: (place: number) => string;
}

/** The times in which something was the case. `bar`: the pixels of `color` above its `soft` shade. */
export interface Mark {
  label: string;
  color: string;
  soft: string;
  bar: number;
  isAt: boolean[];
}

const COLORS = 4;
/** The number of lines that can look different. */
export const MOST_LINES = 2 * COLORS;

/** Return the look of a line by its number. Lines often have the same values, so every other one is dashed. */
export function lookOf(number: number): Pick<Line, "color" | "isDashed"> {
  const round = Math.floor(number / COLORS);
  return { color: `var(--chart-${(number % COLORS) + 1})`, isDashed: (number + round) % 2 === 1 };
}

export function timesOf({ start, interval }: { start: number; interval: number }, points: number): number[] {
  return Array.from({ length: points }, (_, place) => start + place * interval);
}
