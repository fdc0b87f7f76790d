/** Tests the links that the masters' plan names, and reports failures to every master. The agent's machine has no part in this (29.1). */
import { TcpLinkProber } from "../../api/host/tcp-link-prober.ts";
import { LinkTester, type LinkTesterDeps } from "../../api/link-tester.ts";
import type { MasterDialer, MasterLink } from "../../core/interfaces/master-links.ts";
import { isLoopback } from "../../core/model/network/host-port.ts";
import { MAX_TARGETS } from "../../core/model/network/links.ts";
import type { MasterBatch } from "../../wire/gen/mesarch/v1/agents.ts";
import type { LinkResult, LinkTarget } from "../../wire/gen/mesarch/v1/links.ts";
import type { Assembly } from "./assembly.ts";
import type { ClusterNetwork } from "./open-cluster-network.ts";

export interface LinkTestsDeps extends Pick<LinkTesterDeps, "probe" | "clock" | "random"> {
  /** Empty before the agent has joined. */
  readonly agentId: () => string;
}

const TUNNEL_OUTCOMES = { ok: "ok", blocked: "silent", largePacketsLost: "large", untested: "unknown" } as const;

export function startLinkTests({ options, scope, clock, random, agent }: Assembly, network: ClusterNetwork): LinkTests {
  const prober = new TcpLinkProber();
  scope.defer(() => prober[Symbol.dispose]());
  const probe: LinkTestsDeps["probe"] = async ({ host, subnet }, { kind, port }) =>
    kind === "tunnel" ? TUNNEL_OUTCOMES[(await network.testPath(subnet)) ?? "untested"] : prober.probe(host, port);
  const tests = new LinkTests({ probe, clock, random, agentId: agent.agentId });
  if (!isLoopback(options.ip)) scope.run((signal) => tests.tester.run(signal));
  return tests;
}

export class LinkTests {
  readonly tester: LinkTester;
  readonly #deps: LinkTestsDeps;
  readonly #masters = new Map<MasterLink, { quietUntil: number }>();
  #targets: readonly LinkTarget[] = [];
  #refreshAt = -Infinity;

  constructor(deps: LinkTestsDeps) {
    this.#deps = deps;
    this.tester = new LinkTester({ ...deps, targets: () => this.#targets, onRound: (round, failed) => this.#report(round, failed) });
  }

  /** Returns a dialer whose streams also carry the plans and the reports. */
  attachTo(dialer: MasterDialer): MasterDialer {
    return {
      ...(dialer.whyNot && { whyNot: dialer.whyNot.bind(dialer) }),
      dial: async (address, onBatch, signal) => {
        const master = { quietUntil: -Infinity };
        const receive = (batch: MasterBatch): void => {
          for (const { body } of batch.messages) {
            if (body?.$case !== "linkPlan") continue;
            this.#targets = body.value.targets.slice(0, MAX_TARGETS);
            this.#refreshAt = this.#deps.clock.now() + body.value.refreshMs;
            if (body.value.isFull) master.quietUntil = this.#refreshAt;
          }
          onBatch(batch);
        };
        const link = await dialer.dial(address, receive, signal);
        this.#masters.set(link, master);
        void link.closed.then(() => this.#masters.delete(link));
        return link;
      },
    };
  }

  #report(round: number, results: LinkResult[]): void {
    const [agentId, now] = [this.#deps.agentId(), this.#deps.clock.now()];
    if (agentId === "" || (results.length === 0 && now < this.#refreshAt)) return;
    for (const [link, { quietUntil }] of this.#masters) {
      if (now >= quietUntil) link.send({ session: 0, body: { $case: "linkReport", value: { agentId, round, results } } });
    }
  }
}
