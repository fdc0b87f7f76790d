/** Fits a table into its box by measuring it, because its width depends on its contents and on the viewer's fonts. */
import type { RefObject } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

/** From the widest to the narrowest; see table.css. */
const LAYOUTS = ["wide", "compact", "stacked"];

export function useFittedTable(): RefObject<HTMLDivElement | null> {
  const ref = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const box = ref.current!;
    let [width, layout, frame] = [-1, 0, 0];
    const fit = (): void => {
      // New rows never select a wider layout, so that a live list does not jump back and forth.
      if (box.clientWidth !== width) layout = 0;
      box.dataset["layout"] = LAYOUTS[layout];
      while (box.scrollWidth > box.clientWidth && layout < LAYOUTS.length - 1) box.dataset["layout"] = LAYOUTS[++layout];
      width = box.clientWidth;
    };
    // An observer must not resize its own targets within its callback.
    const observer = new ResizeObserver(() => void (frame = requestAnimationFrame(fit)));
    for (const element of [box, ...box.children]) observer.observe(element);
    fit();
    return () => {
      observer.disconnect();
      cancelAnimationFrame(frame);
    };
  }, []);
  return ref;
}
