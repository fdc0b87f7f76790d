/** Marathon's `/v2/queue`: the services whose instances wait to be launched, and the reasons. */
import type { Offer, Resource } from "../../../sdk/index.ts";
import { jsonList, type Routes } from "../../common/routes.ts";
import { type App, isStateful } from "../definitions/app.ts";
import { resolveId } from "../definitions/ids.ts";
import type { Json } from "../definitions/write-app.ts";
import { chooseDisks } from "../machine/placement/disks.ts";
import type { Queries } from "../machine/views/queries.ts";
import type { ServiceView } from "../views.ts";
import { type ApiContext, requireOnServices, type Visible, visibleServices } from "./access.ts";
import { definitionJson, time } from "./marathon-json.ts";
import { embedded } from "./requests.ts";

/** In the order of Marathon's summaries, where each step processes the offers that the earlier steps have not declined. */
const REASONS = [
  "UnfulfilledRole",
  "UnfulfilledConstraint",
  "NoCorrespondingReservationFound",
  "AgentMaintenance",
  "InsufficientCpus",
  "InsufficientMemory",
  "InsufficientDisk",
  "InsufficientGpus",
  "InsufficientPorts",
  "DeclinedScarceResources",
] as const;

type Reason = (typeof REASONS)[number];
type Rejection = ReturnType<Queries["rejectedOffers"]>[number];
type Count = readonly [reason: Reason, offers: number];

/** By the task tracker's name for the reason. Its `placement` has several causes. */
const TRACKER_REASONS: Readonly<Record<string, Reason>> = {
  role: "UnfulfilledRole",
  cpus: "InsufficientCpus",
  mem: "InsufficientMemory",
  disk: "InsufficientDisk",
  gpus: "InsufficientGpus",
  ports: "InsufficientPorts",
};

export const queueRoutes: Routes<ApiContext> = {
  "GET /v2/queue": async (context, request) => {
    const withOffers = embedded(request, []).has("lastUnusedOffers");
    const visible = await visibleServices(context, request.user);
    const entries = visible.values().flatMap((each) => queueJson(context.services.queries, each, withOffers));
    return jsonList(entries, '{"queue":', "}");
  },
  "DELETE /v2/queue/*/delay": async (context, { user }, name) => {
    await requireOnServices(context, user, "change", [resolveId(name)]);
    await context.services.resetBackoff(resolveId(name));
    return { status: 204 };
  },
};

/** Marathon's field `role` is left out, because its Python client rejects it. */
function queueJson(queries: Queries, { id, redact }: Visible, withOffers: boolean): Json[] {
  const service = queries.service(id);
  if (service === undefined || service.waiting.length === 0) return [];
  const { app, waiting, version } = service;
  const now = Date.now();
  const delayMs = Math.max(0, ...waiting.map(({ until = 0 }) => until - now));
  const rejections = queries.rejectedOffers(id);
  // The tracker does not record when an offer arrived.
  const unusedJson = (each: Rejection): Json => ({ offer: offerJson(each.offer), reason: allReasons(app, each), timestamp: time(now) });
  return [
    {
      app: { ...definitionJson(redact(app)), version },
      count: new Set(waiting.flatMap(({ indexes }) => indexes)).size,
      delay: { timeLeftSeconds: Math.ceil(delayMs / 1_000), overdue: delayMs === 0 },
      since: time(Date.parse(version)),
      processedOffersSummary: summaryJson(service, rejections),
      ...(withOffers && { lastUnusedOffers: rejections.map(unusedJson) }),
    },
  ];
}

function summaryJson({ app, waiting }: ServiceView, rejections: readonly Rejection[]): Json {
  const lastPlacement = rejections.findLast(({ reason }) => reason === "placement");
  const placement = lastPlacement === undefined ? "UnfulfilledConstraint" : firstReason(app, lastPlacement);
  const all = waiting.flatMap(({ rejected = {} }) =>
    Object.entries(rejected).map(([name, count]): Count => [TRACKER_REASONS[name] ?? placement, count]),
  );
  // Offers for other roles are only counted, because they can hold the reservations of other tenants.
  const last = rejections.length > 0 ? rejections.map((each): Count => [firstReason(app, each), 1]) : all.map(([reason]): Count => [reason, 1]);
  return {
    processedOffersCount: total(all),
    unusedOffersCount: total(all),
    rejectSummaryLastOffers: stepsJson(last),
    rejectSummaryLaunchAttempt: stepsJson(all),
  };
}

function stepsJson(counts: readonly Count[]): Json[] {
  return REASONS.map((reason, step) => ({
    reason,
    declined: total(counts.filter(([each]) => each === reason)),
    processed: total(counts.filter(([each]) => REASONS.indexOf(each) >= step)),
  }));
}

function total(counts: readonly Count[]): number {
  return counts.reduce((sum, [, offers]) => sum + offers, 0);
}

function firstReason(app: App, { offer, reason, isInMaintenance }: Rejection): Reason {
  const known = TRACKER_REASONS[reason];
  if (known !== undefined) return known;
  if (isInMaintenance) return "AgentMaintenance";
  return isStateful(app) && chooseDisks(app, offer) === undefined ? "InsufficientDisk" : "UnfulfilledConstraint";
}

/** The tracker stops at the first obstacle. Marathon lists every resource that is insufficient. */
function allReasons(app: App, rejection: Rejection): Reason[] {
  const offered = (name: string): number =>
    rejection.offer.resources.reduce((sum, each) => sum + (each.name === name ? (each.scalar?.value ?? 0) : 0), 0);
  const missing = (["cpus", "mem", "disk", "gpus"] as const).filter((name) => offered(name) < app[name]);
  return [...new Set([firstReason(app, rejection), ...missing.map((name) => TRACKER_REASONS[name]!)])];
}

function offerJson({ id, hostname, agentId, resources, attributes }: Offer): Json {
  return {
    id: id?.value,
    hostname,
    agentId: agentId?.value,
    resources: resources.map((resource) => ({ ...valueJson(resource), role: resource.reservations.at(-1)?.role ?? "*" })),
    attributes: attributes.map((attribute) => ({ ...valueJson(attribute), text: attribute.text?.value })),
  };
}

function valueJson({ name, scalar, ranges, set }: Pick<Resource, "name" | "scalar" | "ranges" | "set">): Json {
  return { name, scalar: scalar?.value, ranges: ranges?.range.map(({ begin, end }) => ({ begin: Number(begin), end: Number(end) })), set: set?.item };
}
