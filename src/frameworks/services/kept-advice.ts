/** Names the kept volumes that may be the reason why something has no room. */
import { printable } from "../../util/base/printable.ts";

const MAX_NAMED = 5;

/** Returns a sentence with a leading space for the end of a remedy, or "" if `ids` is empty. `what` is what their volumes take. */
export function keptAdvice(ids: Iterable<string>, what: string): string {
  const distinct = [...new Set(ids)];
  if (distinct.length === 0) return "";
  const names = printable(distinct.slice(0, MAX_NAMED).join(", ")) + (distinct.length > MAX_NAMED ? " and others" : "");
  return ` The kept volumes of ${names} also take ${what}: mesarch data kept lists them, and mesarch data purge ID destroys them.`;
}
