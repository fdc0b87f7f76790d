/** Marathon's `/v2/events`, a stream of server-sent events. */
import type { ApiRequest, ApiResponse, User } from "../../../sdk/index.ts";
import type { App } from "../definitions/app.ts";
import type { Json } from "../definitions/write-app.ts";
import type { DeploymentView, ServicesEvent } from "../views.ts";
import { type ApiContext, targetOf, visibleServices } from "./access.ts";
import { visiblePart } from "./deployments.ts";
import { definitionJson, hostPorts, ipAddressesJson, stepsJson } from "./marathon-json.ts";

/** The stream of a client that falls further behind is closed. It then reads the current state, as after any disconnection. */
const MAX_BACKLOG = 50_000;
/** An empty line keeps proxies from closing an idle stream. */
const HEARTBEAT_MS = 15_000;

type MarathonEvent = readonly [type: string, fields: Json];

export function eventStream(context: ApiContext, request: ApiRequest): ApiResponse {
  return { status: 200, headers: { "content-type": "text/event-stream; charset=utf-8" }, body: write(context, request) };
}

async function* write(context: ApiContext, request: ApiRequest): AsyncGenerator<string> {
  const types = new Set(request.query.getAll("event_type"));
  const text = ([type, fields]: MarathonEvent): string =>
    types.size > 0 && !types.has(type)
      ? ""
      : `event: ${type}\ndata: ${JSON.stringify({ ...fields, eventType: type, timestamp: new Date().toISOString() })}\n\n`;
  let backlog: ServicesEvent[] = [];
  let wake = (): void => {};
  const unsubscribe = context.services.subscribe((event) => {
    if (backlog.length <= MAX_BACKLOG) backlog.push(event);
    wake();
  });
  const ended = AbortSignal.any([request.signal, context.signal]);
  const heartbeat = setInterval(() => wake(), HEARTBEAT_MS);
  const stop = (): void => {
    unsubscribe();
    clearInterval(heartbeat);
    wake();
  };
  ended.addEventListener("abort", stop, { once: true });
  try {
    yield text(["event_stream_attached", { remoteAddress: request.address }]) || "\n";
    while (!ended.aborted && backlog.length <= MAX_BACKLOG) {
      if (backlog.length === 0) await new Promise<void>((resolve) => (wake = resolve));
      const events = backlog;
      backlog = [];
      if (events.length === 0) yield "\n";
      for (const event of events) {
        const written = (await translate(context, request.user, event)).map(text).join("");
        if (written !== "") yield written;
      }
    }
  } finally {
    ended.removeEventListener("abort", stop);
    stop();
  }
}

async function translate(context: ApiContext, user: User, event: ServicesEvent): Promise<MarathonEvent[]> {
  if (event.type === "deployment") {
    const visible = await visiblePart(context, user, event.deployment);
    return visible === undefined ? [] : [deploymentEvent(event.change, visible)];
  }
  const app = event.type === "service" ? event.app : context.services.queries.definition(event.instance.serviceId)?.app;
  if ((await user.may("view", [targetOf({ owner: event.owner, app })]))[0] !== true) return [];
  if (event.type === "instance") return instanceEvents(event, app);
  if (event.change === "removed") return [["app_terminated_event", { appId: event.id }]];
  const [visible] = await visibleServices(context, user, [event.id]);
  if (visible === undefined || context.services.queries.definition(event.id)?.owner.principal !== event.owner.principal) return [];
  const appDefinition = { ...definitionJson(visible.redact(event.app)), version: event.version };
  return [["api_post_event", { clientIp: "", uri: `/v2/apps${event.id}`, appDefinition }]];
}

function instanceEvents({ change, instance }: Extract<ServicesEvent, { type: "instance" }>, app: App | undefined): MarathonEvent[] {
  const { serviceId: appId, taskId, version, agentId, host, state, message, healthy, isReady, stopReason } = instance;
  const status = (taskStatus: string | undefined): MarathonEvent => [
    "status_update_event",
    { slaveId: agentId, taskId, taskStatus, message, appId, host, ipAddresses: ipAddressesJson(instance), ports: hostPorts(instance), version },
  ];
  if (change === "primary") return [];
  if (change === "status") return [status(state)];
  const health: MarathonEvent = ["health_status_changed_event", { appId, instanceId: taskId, version, alive: healthy !== false && isReady }];
  if (change === "health") return [health];
  // Proxies must learn that an instance has left discovery before it is killed.
  if (stopReason !== undefined && instance.phase === "running") return [status("TASK_KILLING")];
  if (change === "silence") return [status(state)];
  // Marathon has no event for readiness. This one makes proxies read the app again.
  const hasChecks = app !== undefined && app.healthChecks.length + app.readinessChecks.length > 0;
  return healthy !== undefined || hasChecks ? [health] : [];
}

function deploymentEvent(change: Extract<ServicesEvent, { type: "deployment" }>["change"], deployment: DeploymentView): MarathonEvent {
  const { id, version } = deployment;
  const steps = stepsJson(deployment);
  // Marathon sends the whole cluster before and after. Clients need the fields, but not their content.
  const root = { id: "/", apps: [], groups: [], pods: [], dependencies: [], version };
  const plan = { id, version, steps, original: root, target: root };
  if (change === "started") return ["deployment_info", { plan, currentStep: steps[0] }];
  return [change === "succeeded" ? "deployment_success" : "deployment_failed", { id, plan }];
}
