import type { JSX } from "preact";

/** Outlines on a grid of 20 by 20. */
const PATHS = {
  overview: "M3 3h6v8H3zM12 3h5v4h-5zM12 10h5v7h-5zM3 14h6v3H3z",
  service: "M10 2.5 17.5 6.5 10 10.5 2.5 6.5zM2.5 10.2 10 14.2l7.5-4M2.5 13.8l7.5 4 7.5-4",
  clock: "M10 2.5a7.5 7.5 0 1 0 0 15 7.5 7.5 0 0 0 0-15M10 6v4l2.5 2",
  task: "M10 2.5 16.5 6v8L10 17.5 3.5 14V6zM3.5 6 10 9.5 16.5 6M10 9.5v8",
  framework: "M7.5 2.5h5v4h-5zM2.5 13.5h5v4h-5zM12.5 13.5h5v4h-5zM10 6.5V10M5 13.5V10h10v3.5",
  agent: "M3 3.5h14v5H3zM3 11.5h14v5H3zM6 6h.01M6 14h.01",
  role: "M9 4a7 7 0 1 0 7 7H9zM12 2.5V8h5.5A5.5 5.5 0 0 0 12 2.5",
  volume: "M3.5 5c0-3.3 13-3.3 13 0s-13 3.3-13 0v10c0 3.3 13 3.3 13 0V5M3.5 10c0 3.3 13 3.3 13 0",
  calendar: "M3 4.5h14V17H3zM3 8.5h14M7 2.5V6M13 2.5V6",
  leader: "M3.5 15.5 2.5 6l4.5 3.5 3-5.5 3 5.5L17.5 6l-1 9.5z",
  drill: "M11 2 4 11.5h5.5L9 18l7-9.5h-5.5z",
  history: "M3 10a7 7 0 1 0 2-4.9L3 7M3 3v4h4M10 6.5V10l2.5 1.5",
  warning: "M10 3 18 16.5H2zM10 8.5v3.2M10 14h.01",
  info: "M10 2.5a7.5 7.5 0 1 0 0 15 7.5 7.5 0 0 0 0-15M10 9.5v4M10 6.5h.01",
  check: "M4 10.5 8 14.5 16 5.5",
  lock: "M4.5 9h11v8h-11zM7 9V6a3 3 0 0 1 6 0v3",
  search: "M9 3a6 6 0 1 0 0 12A6 6 0 0 0 9 3M13.5 13.5 17 17",
  empty: "M2.5 11 5 4h10l2.5 7v5h-15zM2.5 11H7l1 2h4l1-2h4.5",
  menu: "M3 5h14M3 10h14M3 15h14",
  up: "M10 16V4M5 9l5-5 5 5",
  down: "M10 4v12M5 11l5 5 5-5",
} as const;

export type IconName = keyof typeof PATHS;

/** Icons are decoration: the text beside them carries the meaning. */
export function Icon({ name }: { readonly name: IconName }): JSX.Element {
  return (
    <svg class="icon" viewBox="0 0 20 20" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
