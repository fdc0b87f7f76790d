/** Quota and reservations add little to the processor time that the leader needs to offer the whole cluster. */
import test from "ava";
import { MasterMachine } from "../../src/core/master/machine.ts";
import type { Input } from "../../src/core/master/step/input.ts";
import type { Output } from "../../src/core/master/step/output.ts";
import { defaultMasterSettings } from "../../src/core/master/step/settings.ts";
import { plainCaller } from "../../src/core/model/access/caller.ts";
import { Digest } from "../../src/core/model/digest.ts";
import { OLDEST_PEER_RELEASE } from "../../src/core/model/releases.ts";
import { Resources } from "../../src/core/model/resources/resources.ts";
import { Tables } from "../../src/core/registry/tables.ts";
import type { OperatorCall } from "../../src/core/views/queries.ts";
import { RegistryWriter } from "../../src/master/registry-writer.ts";
import { assert } from "../../src/util/base/assert.ts";
import { seededRandom } from "../../src/util/base/random.ts";
import { FrameworkInfo, Offer_Operation_Type as OperationType, type OfferID, type Resource } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type as CallType } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { cpuMs } from "../support/growth.ts";

const AGENTS = 2_000;
const FRAMEWORKS = 200;
const ROLES = 20;
const AGENT_CPUS = 8;
/** It shares no factor with `ROLES`, so every role gets reservations. */
const RESERVED_EVERY = 3;
const ROUNDS = 8;
/** Each reservation adds an offer, so a third more is the least. */
const MAX_RATIO = 3;
const CALLER = plainCaller({ principal: "" });

test("quota and reservations do not multiply the cost of an allocation", (t) => {
  const leaders = [new Leader(undefined), new Leader(RESERVED_EVERY)];
  const cheapest = [Infinity, Infinity];
  for (let round = 0; round < ROUNDS; round++) {
    leaders.forEach(
      (leader, index) =>
        (cheapest[index] = Math.min(
          cheapest[index],
          cpuMs(() => t.true(leader.round() > AGENTS / 2)),
        )),
    );
  }
  t.true(cheapest[1] < MAX_RATIO * cheapest[0], `${cheapest[0]} ms without them, and ${cheapest[1]} ms with them`);
});

class Leader {
  readonly #machine: MasterMachine;
  readonly #frameworkIds = new Map<string, string>();
  #offers = new Map<string, OfferID[]>();
  #now: number = 1000;

  /** @param reservedEvery one agent in this many has a reservation. If undefined, there are neither reservations nor quotas. */
  constructor(reservedEvery: number | undefined) {
    const tables = new Tables();
    tables.apply({ table: "meta", id: "", record: { clusterId: "c1", generation: 1, format: 1 } });
    const leadership = {
      generation: 1,
      revision: 100,
      clusterId: "c1",
      master: "m1",
      address: "127.0.0.1:5050",
      since: 100,
      electedAtMs: Date.now(),
    };
    this.#machine = new MasterMachine(
      { leadership, settings: defaultMasterSettings, tables, random: seededRandom(1), encoder: new RegistryWriter() },
      this.#now,
    );
    for (let i = 0; i < AGENTS; i++) this.#addAgent(i, reservedEvery !== undefined && i % reservedEvery === 0);
    if (reservedEvery !== undefined) this.#setQuotas();
    for (let i = 0; i < FRAMEWORKS; i++) {
      const frameworkInfo = FrameworkInfo.fromPartial({ user: "bench", name: `f${i}`, role: roleOf(i) });
      this.#step({
        kind: "subscribe",
        subscription: `s${i}`,
        caller: CALLER,
        call: { type: CallType.SUBSCRIBE, subscribe: { frameworkInfo, suppressedRoles: [] } },
      });
    }
    assert(this.#frameworkIds.size === FRAMEWORKS, "not all frameworks are subscribed");
  }

  /** Offers the whole cluster. Then every framework declines, and the filters expire. Returns the number of offers. */
  round(): number {
    while ((this.#machine.nextDeadline() ?? Infinity) <= this.#now) this.#step({ kind: "deadline" });
    const offered = this.#offers;
    this.#offers = new Map();
    for (const [subscription, offerIds] of offered) {
      const call = {
        type: CallType.DECLINE,
        frameworkId: { value: this.#frameworkIds.get(subscription) },
        decline: { offerIds, filters: { refuseSeconds: 1 } },
      };
      this.#step({ kind: "call", subscription, caller: CALLER, call, token: 1, traceparent: "" });
    }
    this.#now += 1000;
    return [...offered.values()].flat().length;
  }

  #addAgent(index: number, hasReservation: boolean): void {
    const [session, address, incarnation] = [index + 1, `agent${index}:7051`, { starts: 1, nonce: `i${index}` }];
    this.#step({ kind: "agentOpened", session, caller: CALLER, greeting: { agentId: "", incarnation, clusterId: "c1", address } });
    const info = { hostname: `agent${index}`, resources: resourcesOf(`cpus:${AGENT_CPUS};mem:16384;disk:65536;ports:[31000-32000]`), attributes: [] };
    const { count, sumText } = new Digest();
    const report = {
      agentId: "",
      clusterId: "c1",
      incarnation,
      info,
      address,
      registrationNonce: `n${index}`,
      tasks: { count, sum: sumText },
      listed: false,
      version: OLDEST_PEER_RELEASE,
      held: [],
    };
    this.#step({ kind: "agentReport", session, report });
    const agentId = this.#machine.state.tables.agents.byNonce(report.registrationNonce);
    assert(agentId !== undefined, "an agent did not register");
    if (!hasReservation) return;
    const resources = resourcesOf(`cpus(${roleOf(index)}):1;mem(${roleOf(index)}):1024`).map((each) => ({ ...each, reservation: { principal: "" } }));
    this.#command({ $case: "applyOperation", value: { agentId, operation: { type: OperationType.RESERVE, reserve: { resources, source: [] } } } });
  }

  #setQuotas(): void {
    const share = (AGENTS * AGENT_CPUS) / ROLES;
    const quotas = Array.from({ length: ROLES }, (_, i) => {
      const limit = i % 4 === 0 ? 0.6 * share : 2 * share;
      return { role: roleOf(i), guarantees: { cpus: share / 2, mem: share * 512 }, limits: { cpus: limit, mem: limit * 4096 } };
    });
    this.#command({ $case: "updateQuota", value: { quotas, force: false, keepGuarantees: false, keepLimits: false } });
  }

  #command(call: OperatorCall): void {
    const outputs = this.#step({ kind: "operator", token: 1, caller: CALLER, request: { allowStale: false, call } });
    const refusal = outputs.find((output) => output.kind === "operatorRefusal");
    assert(refusal === undefined, () => `${call.$case} was refused: ${refusal?.message}`);
  }

  #step(input: Input): readonly Output[] {
    const { messages: words, continuation: rest } = this.#machine.step(input, this.#now);
    for (const output of words) {
      if (output.kind !== "event") continue;
      const { subscription, event } = output;
      if (event.subscribed !== undefined) this.#frameworkIds.set(subscription, event.subscribed.frameworkId!.value!);
      if (event.offers !== undefined)
        this.#offers.set(subscription, [...(this.#offers.get(subscription) ?? []), ...event.offers.offers.map(({ id }) => id!)]);
    }
    return rest === undefined ? words : [...words, ...this.#step(rest)];
  }
}

function roleOf(index: number): string {
  return `role${index % ROLES}`;
}

function resourcesOf(text: string): Resource[] {
  const parsed = Resources.parse(text);
  assert(parsed.ok, "the resources are invalid");
  return parsed.value.toMesos();
}
