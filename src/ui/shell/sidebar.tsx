import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { useLocation } from "preact-iso/router";
import { Icon } from "../components/icon.tsx";
import { links, ROOT } from "../links.ts";
import { Account } from "./account.tsx";
import { ConnectionStatus } from "./connection-status.tsx";
import { navigation } from "./routes.ts";
import { ShortcutsButton } from "./shortcuts.tsx";
import { ThemeSelect } from "./theme.tsx";

/** The navigation. In a narrow window it folds into a menu. */
export function Sidebar(): JSX.Element {
  const { path } = useLocation();
  const [isOpen, setOpen] = useState(false);
  useEffect(() => setOpen(false), [path]);
  const section = `/${path.split("/")[2] ?? ""}`;
  return (
    <header class={isOpen ? "sidebar open" : "sidebar"}>
      <div class="brand-row">
        <a class="brand" href={links.overview()}>
          mesarch
        </a>
        <button
          type="button"
          class="button menu-button"
          aria-expanded={isOpen}
          onClick={() => setOpen(!isOpen)}
        >
          <Icon name="menu" /> Menu
        </button>
      </div>
      <nav aria-label="Main">
        {navigation.map(({ heading, items }) => (
          <>
            {heading && <div class="nav-heading">{heading}</div>}
            <ul aria-label={heading}>
              {items.map((item) => (
                <li>
                  <a
                    class="nav-link"
                    href={ROOT + item.path}
                    aria-current={item.path === section ? "page" : undefined}
                  >
                    <Icon name={item.icon} />
                    {item.title}
                  </a>
                </li>
              ))}
            </ul>
          </>
        ))}
      </nav>
      <div class="sidebar-footer">
        <ConnectionStatus />
        <Account />
        <ThemeSelect />
        <ShortcutsButton />
      </div>
    </header>
  );
}
