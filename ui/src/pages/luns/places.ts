/** The nodes that have or expect a LUN. */
import { RANK, status, type Cell, type Row } from "../../lib/status.svelte";

export interface Place {
  node: string;
  cell: Cell;
}

/** Return them with the worst first. */
export function placesOf(row: Row): Place[] {
  const places = [...status.columns.values()].flatMap((column) => {
    const cell = column.cell(row);
    return cell ? [{ node: column.node, cell }] : [];
  });
  return places.sort((a, b) => RANK[a.cell.state] - RANK[b.cell.state] || b.cell.flags.length - a.cell.flags.length);
}
