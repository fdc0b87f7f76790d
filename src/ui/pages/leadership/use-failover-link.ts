import { useLocation } from "preact-iso/router";
import { links } from "../../links.ts";

/** Returns a function that gives the URL of a failover. On the page of leadership, the URL keeps the range, the filters and the order. */
export function useFailoverLink(): (number: number) => string {
  const { path, query } = useLocation();
  const kept = path === links.leadership() ? query : {};
  return (number) => links.leadership({ ...kept, failover: String(number) });
}
