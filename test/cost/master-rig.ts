/** A leader with one agent and one framework. It processes each input as a master process does: decode, decide, encode. */
import type { Input } from "../../src/core/master/step/input.ts";
import { runQuery } from "../../src/core/views/mesos/queries.ts";
import { withoutSecrets } from "../../src/core/model/redaction/tasks.ts";
import { encoded } from "../../src/wire/encoded.ts";
import { MasterMessage } from "../../src/wire/gen/mesarch/v1/agents.ts";
import { Event as OperatorEvent } from "../../src/wire/gen/mesos/v1/master/master.ts";
import { FrameworkInfo_Capability_Type as Capability } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { type Call, Call_Type, Event } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { encodeJson } from "../../src/wire/json/index.ts";
import { decodeRow } from "../../src/master/registry-codec.ts";
import type { AgentDouble } from "../core/master/kit/agent-double.ts";
import type { FrameworkDouble } from "../core/master/kit/framework-double.ts";
import { Scenario } from "../core/master/kit/scenario.ts";
import { cpuMs } from "../support/growth.ts";

export const ROLE = "web";

export class MasterRig {
  readonly scenario = new Scenario();
  readonly agent: AgentDouble;
  readonly framework: FrameworkDouble;
  /** Events for the framework, and replies as `<code> <message>`. */
  readonly events: Event[] = [];
  readonly replies: string[] = [];
  /** The processor time of each step. */
  readonly stepsMs: number[] = [];
  /** The size of all events, as JSON. */
  eventBytes = 0;

  constructor() {
    const { scenario } = this;
    this.agent = scenario.agent({ resources: "cpus:1000;mem:1000000;disk:1000000;ports:[1-65535]" });
    this.framework = scenario.subscribe({ roles: [ROLE], capabilities: [{ type: Capability.MULTI_ROLE }] });
    for (const mesos of [true, false]) scenario.step({ kind: "watched", on: true, mesos });
  }

  call(call: Call): void {
    const [subscription, caller] = [String(this.framework.session), { principal: "" }];
    if (call.type === Call_Type.SUBSCRIBE) this.run({ kind: "subscribe", subscription: "new", caller, call });
    else this.run({ kind: "call", subscription, caller, call, token: 1, traceparent: "" });
  }

  /** Takes all steps of an input, without the invariant checks of `Scenario`. */
  run(first: Input): void {
    let input: Input | undefined = first;
    while (input !== undefined) this.stepsMs.push(cpuMs(() => (input = this.#step(input!))));
  }

  /** Renders the cluster for an operator who may not see secrets. */
  view(): void {
    const { tables, state } = this.scenario;
    for (const about of ["state", "roles"] as const) for (const row of runQuery(tables, state, { about })) withoutSecrets(row?.value);
  }

  #step(input: Input): Input | undefined {
    const { atoms, messages: words, continuation: rest } = this.scenario.machine.step(input, this.scenario.now);
    // Standbys decode what the leader writes.
    for (const { writes } of atoms) for (const write of writes) decodeRow(write);
    for (const output of words) {
      if (output.kind === "reply") this.replies.push(`${output.code} ${output.message}`);
      else if (output.kind === "agent") encoded(MasterMessage, output.message);
      else if (output.kind === "mesosEvent") encodeJson(OperatorEvent, withoutSecrets(output.event));
      else if (output.kind === "event") {
        this.events.push(output.event);
        this.eventBytes += encodeJson(Event, output.event).length;
      }
    }
    return rest;
  }
}
