/** Agent and master, both real, answer each other as fast as they can: whatever they disagree about, that comes to an end (12.4). */
import test from "ava";
import { seededRandom } from "../../../src/util/base/random.ts";
import { AgentMachine } from "../../../src/core/agent/machine.ts";
import { defaultAgentTimings } from "../../../src/core/agent/settings.ts";
import type { Input } from "../../../src/core/master/step/input.ts";
import type { AgentMessage } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import type { IdentityTaken } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import { AgentInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { parsed } from "../model/resources/messages.ts";
import { Scenario } from "./kit/scenario.ts";
import { RESOURCES } from "./kit/scenes.ts";

/** Words that two who agree need: lead, report, confirm, and some more where lists are compared. */
const ENOUGH = 20;

interface Disagreement {
  readonly identity?: Partial<IdentityTaken>;
  /** Revision of the epoch that the agent obeys; the leader's is 100. */
  readonly obeys?: number;
  readonly resources?: string;
  readonly before?: (s: Scenario) => void;
}

class Dialogue {
  readonly s = new Scenario();
  readonly agent: AgentMachine;
  readonly #session: number;
  #read = 0;

  constructor({ identity, obeys = 0, resources = RESOURCES, before }: Disagreement) {
    before?.(this.s);
    const value = { agentId: "", clusterId: "", registrationNonce: "n", ...identity };
    this.agent = new AgentMachine({
      settings: {
        ...defaultAgentTimings,
        info: AgentInfo.fromPartial({ hostname: "a", resources: parsed(resources).toMesos() }),
        resources: parsed(resources),
        address: "a:5052",
        ip: "127.0.0.1",
        bootId: "b",
        incarnation: { starts: 1, nonce: "p1" },
      },
      random: seededRandom(1),
      epoch: { generation: 1, revision: obeys },
      records: [{ record: { $case: "identity", value } }],
    });
    this.#session = this.s.newSession();
    this.#hears(this.agent.step({ kind: "started", runs: new Map() }, this.s.now, 0).outputs);
    this.#hears(this.agent.step({ kind: "linkOpened", link: 1 }, this.s.now, 0).outputs);
  }

  /** How many words pass without time passing. */
  words(bound: number): number {
    const { s, agent } = this;
    const epoch = { ...s.state.epoch };
    let words = 0;
    for (; this.#read < s.words.length && words < bound; this.#read += 1) {
      const word = s.words[this.#read]!;
      if (word.kind !== "agent" || word.session !== this.#session) continue;
      words += 1;
      const batch = { clusterId: "c1", epoch, session: this.#session, messages: [word.message] };
      this.#hears(agent.step({ kind: "fromMaster", link: 1, batch }, s.now, 0).outputs);
      this.#due();
    }
    return words;
  }

  #due(): void {
    const { agent, s } = this;
    for (let due = agent.nextDeadline(); due !== undefined && due <= s.now; due = agent.nextDeadline()) {
      this.#hears(agent.step({ kind: "deadline" }, s.now, 0).outputs);
    }
  }

  #hears(outputs: ReturnType<AgentMachine["step"]>["outputs"]): void {
    for (const output of outputs) if (output.kind === "say") this.s.step(inputOf(this.#session, output.message));
  }
}

function inputOf(session: number, { body }: AgentMessage): Input {
  switch (body?.$case) {
    case "greeting":
      return { kind: "agentOpened", session, caller: { principal: "" }, greeting: body.value };
    case "report":
      return { kind: "agentReport", session, report: body.value };
    case "pong":
      return { kind: "agentPong", session, sequence: body.value.sequence };
    case "epochRefused": {
      const { generation = 0, revision = 0 } = body.value.storedEpoch ?? {};
      return { kind: "agentEpochRefused", session, storedGeneration: generation, storedRevision: revision };
    }
    default:
      throw new Error(`not part of this: ${body?.$case}`);
  }
}

const disagreements: Record<string, Disagreement> = {
  "nothing": {},
  "the epoch": { obeys: 500 },
  "the epoch, and the agent is a member": { obeys: 500, identity: { agentId: "known", clusterId: "c1" } },
  "the cluster": { identity: { clusterId: "c2" } },
  "the cluster, with a higher epoch": { obeys: 500, identity: { agentId: "1-1-aa-S0", clusterId: "c2" } },
  "whether the agent is one": { identity: { agentId: "not an id", clusterId: "c1" } },
  "whether the store takes writes": { before: (s) => s.step({ kind: "readOnly", on: true, reason: "full" }) },
};

for (const [what, disagreement] of Object.entries(disagreements)) {
  test(`12.4 they disagree about ${what}: they come to an end`, (t) => {
    const dialogue = new Dialogue(disagreement);
    t.true(dialogue.words(1_000) < ENOUGH);
    for (let minute = 0; minute < 5; minute += 1) {
      dialogue.s.advance(60_000);
      t.true(dialogue.words(1_000) < ENOUGH, `in minute ${minute}`);
    }
  });
}

test("9.5, 12.4 an agent of another cluster gets a warning of its own, with what brings that cluster back, as long as it is there", (t) => {
  const dialogue = new Dialogue(disagreements["the cluster, with a higher epoch"]!);
  dialogue.words(100);
  const { s } = dialogue;
  t.regex(s.alarms[0]!, /a:5052 belongs to cluster c2, not to this one \(c1\)/);
  s.clearOutput();
  s.advance(16_000);
  t.regex(s.alarms[0]!, /If etcd has lost .* `mesarch registry restore --empty --cluster c2 --yes`/);
});
