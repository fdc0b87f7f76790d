/** The public URLs of a service, with their certificates and problems. */
import type { JSX } from "preact";
import type { RouteView } from "../../../frameworks/services/views.ts";
import { Notice } from "../../components/badge.tsx";
import { Card } from "../../components/page.tsx";
import { Time } from "../../components/time.tsx";

export function ServiceRoutes({ routes }: { readonly routes: readonly RouteView[] }): JSX.Element {
  return (
    <Card title="Routes">
      {routes.map((route) => (
        <Route key={route.url} route={route} />
      ))}
    </Card>
  );
}

function Route({ route }: { readonly route: RouteView }): JSX.Element {
  const { url, features, certificateExpiresAt, problem } = route;
  const isPending = problem?.code === "certificate_pending";
  return (
    <>
      <p>
        <RouteLink url={url} />
        {features && <span class="muted"> · {features.join(", ")}</span>}
        {certificateExpiresAt !== undefined && (
          <span class="muted">
            {" "}
            · Certificate expiry: <Time ms={certificateExpiresAt} />
          </span>
        )}
      </p>
      {problem && (
        <Notice
          tone={isPending ? "info" : "warn"}
          title={isPending ? "Not ready yet" : "This route needs attention"}
        >
          <p class="sentence">{problem.message}</p>
        </Notice>
      )}
    </>
  );
}

export function RouteLink({ url }: { readonly url: string }): JSX.Element {
  if (!/^https?:\/\/[^*]/.test(url)) return <code>{url}</code>;
  return (
    <a href={url} target="_blank" rel="noreferrer">
      {url}
    </a>
  );
}
