import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { useLocation } from "preact-iso/router";
import { Dialog } from "../components/dialog.tsx";
import { Facts } from "../components/page.tsx";
import { ROOT } from "../links.ts";
import { navigation } from "./routes.ts";

const items = navigation.flatMap((group) => group.items);

const isListOpen = signal(false);
const setOpen = (isOpen: boolean): void => void (isListOpen.value = isOpen);

export function ShortcutsButton(): JSX.Element {
  return (
    <button type="button" class="button small" aria-haspopup="dialog" onClick={() => setOpen(true)}>
      Keyboard shortcuts
    </button>
  );
}

/** Handles the keyboard shortcuts, and lists them on request. It must not be inside a part that a narrow window hides. */
export function Shortcuts(): JSX.Element | null {
  const { route } = useLocation();
  useEffect(() => {
    let previous = "";
    function onKeyDown(event: KeyboardEvent): void {
      const isBusy =
        event.target instanceof Element &&
        event.target.closest("input, textarea, select, dialog") !== null;
      if (isBusy || event.ctrlKey || event.metaKey || event.altKey) return;
      const item = previous === "g" ? items.find(({ key }) => key === event.key) : undefined;
      previous = event.key;
      if (item !== undefined) route(ROOT + item.path);
      else if (event.key === "/")
        document.querySelector<HTMLElement>("main input[type=search]")?.focus();
      else if (event.key === "?") setOpen(true);
      else return;
      event.preventDefault();
    }
    addEventListener("keydown", onKeyDown);
    return () => removeEventListener("keydown", onKeyDown);
  }, []);
  const keys = (...names: string[]): JSX.Element => (
    <span class="row">
      {names.map((name) => (
        <kbd>{name}</kbd>
      ))}
    </span>
  );
  if (!isListOpen.value) return null;
  return (
    <Dialog title="Keyboard shortcuts" onClose={() => setOpen(false)}>
      <Facts
        facts={[
          ["Search", keys("/")],
          ...items.map(({ title, key }) => [title, keys("g", key)] as const),
          ["This list", keys("?")],
        ]}
      />
      <div class="row dialog-buttons">
        <button type="button" class="button" onClick={() => setOpen(false)}>
          Close
        </button>
      </div>
    </Dialog>
  );
}
