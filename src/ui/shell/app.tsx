/** The frame around every page, and the choice of the page by the URL. */
import type { JSX } from "preact";
import { useEffect, useErrorBoundary, useRef } from "preact/hooks";
import { exec, LocationProvider, useLocation } from "preact-iso/router";
import { Card, Page } from "../components/page.tsx";
import { Empty, Failure, Loading } from "../components/states.tsx";
import { Toasts } from "../components/toasts.tsx";
import { followCluster } from "../data/connection.ts";
import { links, ROOT } from "../links.ts";
import { LoginPage } from "../login/login-page.tsx";
import { info, notice, state } from "../login/session.ts";
import { ConnectionBanner } from "./connection-status.tsx";
import { routes } from "./routes.ts";
import { Shortcuts } from "./shortcuts.tsx";
import { Sidebar } from "./sidebar.tsx";

export function App(): JSX.Element {
  if (state.value === "loading")
    return (
      <main>{notice.value === "" ? <Loading /> : <Failure error={new Error(notice.value)} />}</main>
    );
  if (state.value === "login") return <LoginPage />;
  return (
    <LocationProvider scope={ROOT}>
      {/* Another user starts without the data of the previous one. */}
      <Shell key={info.value?.caller?.principal} />
    </LocationProvider>
  );
}

function Shell(): JSX.Element {
  const { path } = useLocation();
  const main = useRef<HTMLElement>(null);
  const shownPath = useRef(path);
  useEffect(followCluster, []);
  // As after a page load, the keyboard and screen readers continue at the top of the new page.
  useEffect(() => {
    if (shownPath.current === path) return;
    shownPath.current = path;
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [path]);
  return (
    <div class="shell">
      <a class="button skip-link" href="#main">
        Skip to content
      </a>
      <Sidebar />
      <main id="main" ref={main} tabIndex={-1}>
        <ConnectionBanner />
        <CurrentPage key={path} path={path} />
      </main>
      <Shortcuts />
      <Toasts />
    </div>
  );
}

function CurrentPage({ path }: { readonly path: string }): JSX.Element {
  const [error, retry] = useErrorBoundary((thrown) => console.error(thrown)) as [
    Error | undefined,
    () => void,
  ];
  if (error !== undefined) {
    return (
      <Page title="Error">
        <Card flush>
          <Failure error={error} retry={retry} />
        </Card>
      </Page>
    );
  }
  for (const [pattern, Component] of Object.entries(routes)) {
    const parameters = match(path, ROOT + pattern);
    if (parameters !== undefined) return <Component {...parameters} />;
  }
  return (
    <Page title="Page not found">
      <Card flush>
        <Empty icon="search" title="There is no page at this address">
          <a href={links.overview()}>Go to the overview</a>
        </Empty>
      </Card>
    </Page>
  );
}

function match(path: string, pattern: string): Readonly<Record<string, string>> | undefined {
  try {
    return (exec(path, pattern) as ReturnType<typeof exec> | undefined)?.params;
  } catch {
    // The path has an invalid percent-encoding.
    return undefined;
  }
}
