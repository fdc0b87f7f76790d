/** A scenario whose agents follow the updates of the cluster network. */
import { membershipAfter, routesDigest } from "../../../../src/core/agent/cluster-network.ts";
import type { Membership } from "../../../../src/core/interfaces/network-host.ts";
import { parseAddress } from "../../../../src/core/model/network/cluster-network.ts";
import { AgentDouble } from "./agent-double.ts";
import { Scenario } from "./scenario.ts";

class Member extends AgentDouble {
  membership: Membership | undefined;
  problem = "";
  /** Undefined for an agent of 0.3.0. */
  isolationProblem: string | undefined = "";
  publicKey: string | undefined;
  endpoint: number | undefined;
  isAsked = false;

  override hear(message): void {
    if (message.body.$case === "network") {
      this.membership = membershipAfter(this.membership, message.body.value);
      this.isAsked ||= message.body.value.assignment === undefined;
    }
    super.hear(message);
  }
}

export class Network extends Scenario {
  readonly members: Member[] = [];

  enable(range = "10.208.0.0/12", more = {}, force?: boolean) {
    return this.operator({ $case: "setNetwork", value: { settings: { range, port: 6051, mtu: 0, ...more }, force } });
  }

  join(fields: Partial<Member> = {}, ms = 2_000): Member {
    const member = Object.assign(new Member(this, {}), fields);
    this.members.push(member);
    member.connect();
    this.pass(ms);
    return member;
  }

  /** The agents answer the requests for claims meanwhile. */
  pass(ms = 2_000): void {
    for (let passed = 0; passed < ms; passed += 500) {
      this.advance(500);
      for (const [index, member] of this.members.entries()) {
        if (!member.isAsked) continue;
        member.isAsked = false;
        const { subnet = 0, settings, labelKey } = member.membership ?? {};
        const claim = {
          subnet,
          endpoint: member.endpoint ?? parseAddress("192.168.0.1")! + index,
          problem: member.problem,
          routesDigest: routesDigest(member.membership),
        };
        const protection = { isolationProblem: member.isolationProblem, publicKey: member.publicKey, labelKey, isEncrypted: settings?.isEncrypted };
        this.step({ kind: "agentNetworkClaim", session: member.session, claim: { ...claim, ...protection } });
      }
    }
  }

  get updates() {
    return this.said("agent").flatMap(({ message: { body } }) => (body.$case === "network" ? [body.value] : []));
  }
}

export function withTwoMembers(range?: string) {
  const s = new Network();
  s.enable(range);
  return { s, a: s.join(), b: s.join() };
}
