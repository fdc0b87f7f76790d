/** Adds changes of health to the histories of services, and stores those histories. */
import { withHealth } from "../../health.ts";
import type { ServiceView } from "../../views.ts";
import { openSeries } from "../instances/stability.ts";
import { scheduleSearch } from "../placement/rebalance.ts";
import type { Service, State } from "../state.ts";
import { recordEvent, REVIEW_DELAY_MS, storeHistory } from "../history/history.ts";
import type { Queries } from "./queries.ts";

/** One call handles services until it has looked at about this many instances and events. */
const WORK_PER_CALL = 300;
/** Time alone can change the health of some services. */
const REPEAT_MS = 5_000;

/** Call it when the service's instances have changed. It skips a service that is still complete, as most are after a takeover. */
export function scheduleReview(state: State, { record, instances, readyCount, history }: Service): void {
  if (instances.values().some(({ phase }) => phase === "unconfirmed")) return;
  const isComplete = readyCount === record.indexes.length && readyCount === instances.size;
  if (!isComplete || history.health !== "healthy") state.reviews.setEarlier(record.id, state.now + REVIEW_DELAY_MS);
}

export function reviewHealth(state: State, queries: Queries): void {
  for (let work = 0; work < WORK_PER_CALL;) {
    const id = state.reviews.takeDue(state.now);
    if (id === undefined) return;
    const service = state.services.get(id)!;
    const view = queries.service(id)!;
    if (!service.instances.values().some(({ phase }) => phase === "unconfirmed")) recordHealth(state, service, view);
    service.failureSeries = openSeries(state, service);
    storeHistory(state, service);
    const mayChange = view.health.state === "deploying" || service.failureSeries.size > 0 || view.routes?.some(({ problem }) => problem);
    if (mayChange === true) state.reviews.set(id, state.now + REPEAT_MS);
    work += 10 + service.instances.size + service.history.events.length;
  }
}

function recordHealth(state: State, service: Service, view: ServiceView): void {
  // The explanation of a wait depends on what its reader may see, so the history has none.
  const waiting = view.waiting.map((each) => (each.code === "offers" ? { ...each, message: "no agent can take an instance" } : each));
  // Failing requests have events of their own, and must not keep the service from being rebalanced.
  const { health } = withHealth({ ...view, waiting, failingRequests: undefined });
  const { history } = service;
  // Every launch waits briefly for an offer, and rollouts have events of their own.
  const isRecent = (time: number): boolean => state.now - time < 1_000;
  const isBrief = service.instances.values().some(({ phase, readinessSince }) => phase === "waiting" && isRecent(readinessSince));
  const isNewStep = view.releaseStep?.state === "waiting" && isRecent(history.events.at(-1)?.at ?? 0);
  if (isBrief || isNewStep) return state.reviews.setEarlier(view.id, state.now + REPEAT_MS);
  if (health.state === history.health || health.state === "deploying" || health.state === "removing") return;
  history.health = health.state;
  scheduleSearch(state, service);
  recordEvent(state, service, { kind: "health", state: health.state, message: health.reason });
}
