/** One service: its rollout, why it is waiting, its instances, versions and definition. */
import type { JSX } from "preact";
import type { ServiceReport } from "../../../frameworks/services/api/pages.ts";
import type { Waiting } from "../../../frameworks/services/views.ts";
import { Notice, Tags } from "../../components/badge.tsx";
import { FrameworkState } from "../../components/framework-state.tsx";
import { Card, Facts, Page, Stat, Tabs, useTab } from "../../components/page.tsx";
import { Loaded } from "../../components/states.tsx";
import { Time } from "../../components/time.tsx";
import { pathSegment, readFramework } from "../../data/framework-api.ts";
import { useLive } from "../../data/use-live.ts";
import { formatAmount, formatCount, formatNumber, NONE } from "../../format.ts";
import { links, pageUrl } from "../../links.ts";
import { info } from "../../login/session.ts";
import { Instances } from "./instances.tsx";
import { RollBack, Scale } from "./service-actions.tsx";
import { ServiceRoutes } from "./service-routes.tsx";
import { ServiceStatus } from "./service-status.tsx";
import { Versions } from "./versions.tsx";
import "./services.css";

type Props = { readonly service: ServiceReport };

const TABS = { instances: "Instances", versions: "Versions", definition: "Definition" } as const;

export function ServicePage({ id }: { readonly id: string }): JSX.Element {
  const loaded = useLive(
    (signal) =>
      readFramework<ServiceReport>("services", `pages/services/${pathSegment(id)}`, signal),
    [id],
    { everyMs: 2_000 },
  );
  const { data } = loaded;
  const actions = data && (
    <>
      <RollBack service={data} />
      <Scale service={data} />
    </>
  );
  return (
    <Page
      title={`/${id}`}
      parent={{ title: "Services", href: pageUrl(["services"]) }}
      badges={data && <ServiceStatus status={data.status} />}
      actions={actions}
    >
      <FrameworkState name="services" live={loaded}>
        {(live) => <Loaded live={live}>{(service) => <Details service={service} />}</Loaded>}
      </FrameworkState>
    </Page>
  );
}

function Details({ service }: Props): JSX.Element {
  const { app, counts, status, waiting, lastFailure, version, owner } = service;
  const tab = useTab(TABS);
  const hasChecks = app.healthChecks.length > 0;
  return (
    <>
      <div class="stats">
        <Stat
          label="Ready"
          value={`${formatNumber(counts.ready)} of ${formatNumber(app.instances)}`}
        >
          {counts.unreachable > 0
            ? `${formatNumber(counts.unreachable)} unreachable`
            : `${formatNumber(counts.running)} running`}
        </Stat>
        <Stat label="Healthy" value={hasChecks ? formatNumber(counts.healthy) : NONE}>
          {hasChecks ? `${formatNumber(counts.unhealthy)} unhealthy` : "No health check"}
        </Stat>
        <Stat label="Each instance" value={formatAmount("mem", app.mem)}>
          and {formatCount(app.cpus, "CPU")}
        </Stat>
        <Stat label="Changed" value={<Time ms={Date.parse(version)} />}>
          {owner.principal !== "" && `Owned by ${owner.principal}`}
        </Stat>
      </div>
      {service.routes && <ServiceRoutes routes={service.routes} />}
      {status === "deploying" && <Rollout service={service} />}
      {waiting.length > 0 && <WhyWaiting service={service} />}
      {service.notices?.map(({ code, message, indexes }) => (
        <Notice
          key={message}
          tone={code === "min_ready" ? "info" : "warn"}
          title={formatCount(indexes.length, "instance")}
        >
          <p class="sentence">{message}</p>
        </Notice>
      ))}
      {lastFailure && status !== "running" && status !== "suspended" && (
        <Notice tone="bad" title={`Instance ${lastFailure.index} failed on ${lastFailure.host}`}>
          <p>
            {lastFailure.message} · <Time ms={lastFailure.at} /> ·{" "}
            <a href={links.task(lastFailure.taskId)}>See its task</a>
          </p>
        </Notice>
      )}
      <Tabs tabs={TABS} />
      {tab === "instances" && <Instances service={service} />}
      {tab === "versions" && <Versions service={service} />}
      {tab === "definition" && <Definition service={service} />}
    </>
  );
}

function Rollout({ service: { app, counts, instances, runVersion, version } }: Props): JSX.Element {
  const active = instances.filter(({ phase }) => phase !== "ended");
  const current = active.filter((instance) => instance.runVersion === runVersion);
  const starting = current.filter(
    ({ phase, isReady, stopReason, hostState }) =>
      phase !== "waiting" && !isReady && !stopReason && !hostState,
  ).length;
  const parts = [
    { tone: "good", title: "up to date", count: counts.updated },
    { tone: "info", title: "starting", count: starting },
    { tone: "warn", title: "not launched yet", count: app.instances - counts.updated - starting },
    {
      tone: "neutral",
      title: "to be stopped",
      count: active.filter((each) => each.runVersion !== runVersion || each.stopReason).length,
    },
  ].filter(({ count }) => count > 0);
  const width = (count: number): string => `${(100 * count) / Math.max(1, app.instances)}%`;
  const started = (
    <span class="muted">
      Started <Time ms={Date.parse(version)} />
    </span>
  );
  return (
    <Card title="Rollout in progress" aside={started}>
      <p>
        <strong>
          {formatNumber(counts.updated)} of {formatCount(app.instances, "instance")}
        </strong>{" "}
        ready at the current version
      </p>
      <div class="bar rollout-bar" aria-hidden="true">
        {counts.updated > 0 && <span class="tone-good" style={{ width: width(counts.updated) }} />}
        {starting > 0 && <span class="tone-info" style={{ width: width(starting) }} />}
      </div>
      <div class="row">
        {parts.map(({ tone, title, count }) => (
          <span key={tone} class={`badge tone-${tone}`}>
            {formatNumber(count)} {title}
          </span>
        ))}
      </div>
    </Card>
  );
}

const WAITS: Readonly<Record<Waiting["code"], string>> = {
  dependency: "A dependency is not ready",
  backoff: "Launches are delayed after failures",
  offers: "No agent fits",
  volume: "A volume is not available",
};

function WhyWaiting({ service: { waiting, frameworkId } }: Props): JSX.Element {
  return (
    <Card title="Why is this waiting?">
      {waiting.map(({ code, message, indexes, until, rejected = {} }) => (
        <Notice tone="warn" title={`${WAITS[code]} (${formatCount(indexes.length, "instance")})`}>
          <p class="sentence">{message}</p>
          {until !== undefined && (
            <p>
              Next attempt: <Time ms={until} />
            </p>
          )}
          {code === "offers" && (
            <p>
              {Object.entries(rejected).map(
                ([reason, count]) => `${formatCount(count, "offer")} rejected for ${reason}. `,
              )}
              {info.value?.may["viewFramework"] === "all" && (
                <a href={links.framework(frameworkId)}>See what the framework is offered</a>
              )}
            </p>
          )}
        </Notice>
      ))}
    </Card>
  );
}

function Definition({ service: { app } }: Props): JSX.Element {
  const tags = (values: readonly string[]): JSX.Element | false =>
    values.length > 0 && <Tags values={values} />;
  const command = app.cmd ?? app.args?.join(" ");
  return (
    <Card>
      <Facts
        facts={[
          ["Command", command && <pre>{command}</pre>],
          ["Image", app.container?.docker?.image],
          ["User", app.user],
          ["Role", app.role],
          [
            "Health checks",
            tags(
              app.healthChecks.map(
                ({ protocol, path, command: check }) => `${protocol} ${path ?? check?.value ?? ""}`,
              ),
            ),
          ],
          ["Dependencies", tags(app.dependencies)],
          ["Labels", tags(Object.entries(app.labels).map(([name, value]) => `${name}=${value}`))],
        ]}
      />
      <details>
        <summary>All fields</summary>
        <pre>{JSON.stringify(app, undefined, 2)}</pre>
      </details>
    </Card>
  );
}
