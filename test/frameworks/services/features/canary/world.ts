/** A service on the simulated machine, with an ingress that counts the requests of each instance and reports them. */
import { addOutcomes, NO_OUTCOMES } from "../../../../../src/core/model/usage-reports.ts";
import { countRequests } from "../../../../../src/frameworks/services/features/canary/counting.ts";
import { promote } from "../../../../../src/frameworks/services/features/canary/review.ts";
import { backendId, reportIngress } from "../../../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import { SilentCluster } from "../../silent-cluster.ts";

export const CANARY = { instances: 1, seconds: 60, maxErrorRate: 0.02 };
export const ROUTED = { portDefinitions: [{ name: "http" }], routes: [{ host: "web.test" }] };
const healthChecks = [{ protocol: "COMMAND", command: { value: "check" }, maxConsecutiveFailures: 0 }];

/** A version whose command is `bad` answers each request with 500. */
export class World extends SilentCluster {
  /** For each instance, in one report. */
  requests = 100;
  /** The informational responses that an ingress of 0.9.0 adds to those. */
  hints = 0;
  intervalMs = 5_000;
  isDatabaseDown = false;
  isIngressSilent = false;
  /** The commands whose instances answer no request. */
  hanging = [];
  /** The most instances of each command that were ready at one time. */
  most = {};
  totals = new Map();
  counted = [];
  /** Totals from a real ingress, which replace the made-up ones. */
  measured = undefined;
  /** Returns the ids of the failed requests that the ingress names for an instance with this command. */
  failedIdsOf = (_cmd) => [];
  /** Returns the outcomes that an instance adds in one report. */
  outcomesOf = ({ requests, unanswered }) => ({ attempts: requests, responses: requests - unanswered });

  constructor(fields = {}) {
    super(3);
    this.fields = { ...ROUTED, instances: 3, minReadySeconds: 1, healthChecks, canary: CANARY, ...fields };
    this.release("old");
    this.pass(10_000);
    this.onStep = () => {
      const ready = Object.groupBy(this.machine.queries.readyInstances("/web") ?? [], ({ taskId }) => this.commandOf(taskId));
      for (const [cmd, { length }] of Object.entries(ready)) this.most[cmd] = Math.max(this.most[cmd] ?? 0, length);
    };
  }

  release(cmd, fields = {}, options = {}) {
    return this.apply({ cmd, ...this.fields, ...fields }, { isAdmin: true, force: true, ...options });
  }

  promote(version = this.service().runVersion) {
    return this.command((state) => promote(state, "/web", version, { author: "ann" }));
  }

  commandOf(taskId) {
    return this.tasks.get(taskId).info.command.value;
  }

  /** The commands of the instances that get requests. */
  get serving() {
    return this.machine.queries
      .readyInstances("/web")
      .map(({ taskId }) => this.commandOf(taskId))
      .sort();
  }

  get messages() {
    return this.machine.queries.events("/web").map(({ message }) => message);
  }

  pass(ms) {
    for (const end = this.now + ms; this.now < end;) {
      this.run(250);
      this.#poll();
      if (this.now % this.intervalMs < 250 && !this.isIngressSilent) this.#report();
    }
  }

  passUntil(condition, limitMs = 300_000) {
    const end = this.now + limitMs;
    while (!condition()) {
      if (this.now > end) throw new Error(`${condition} did not happen: ${JSON.stringify([this.serving, this.service().health])}`);
      this.pass(250);
    }
  }

  #poll() {
    this.machine.command(this.now, (state) => {
      const applied = { feed: state.settings.idPrefix, revision: Number.MAX_SAFE_INTEGER };
      reportIngress(state, { id: "a", host: "a", httpPort: 80, applied });
    });
  }

  #report() {
    const totals = (this.machine.queries.readyInstances("/web") ?? []).map(({ taskId }) => {
      const total = this.totals.get(taskId) ?? { id: backendId(taskId), requests: 0, errors: 0, unanswered: 0 };
      const errors = this.isDatabaseDown || this.commandOf(taskId) === "bad" ? this.requests : 0;
      const unanswered = total.unanswered + (this.hanging.includes(this.commandOf(taskId)) ? this.requests : 0);
      const added = this.outcomesOf({ cmd: this.commandOf(taskId), requests: this.requests, unanswered: unanswered - total.unanswered });
      const outcomes = addOutcomes(total.outcomes ?? NO_OUTCOMES, { ...NO_OUTCOMES, ...added });
      this.totals.set(taskId, {
        ...total,
        requests: total.requests + this.requests + this.hints,
        errors: total.errors + errors,
        unanswered,
        outcomes,
      });
      return this.totals.get(taskId);
    });
    const instances = this.counted.includes("/web") ? (this.measured ?? { epoch: "1", totals }) : undefined;
    const failedRequests = [...this.totals.keys()].flatMap((taskId) => this.failedIdsOf(this.commandOf(taskId)).map((id) => ({ id, taskId })));
    this.counted = this.machine.command(this.now, (state) =>
      countRequests(state, { host: "a", httpPort: 80, services: [], instances, failedRequests }, this.intervalMs),
    );
  }
}
