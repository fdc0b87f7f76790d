import test from "ava";
import * as fc from "fast-check";
import { Allocator } from "../../../src/core/allocator/allocator.ts";
import type { Allocation } from "../../../src/core/allocator/settings.ts";
import { type Quota, type Quotas, quotasError } from "../../../src/core/model/offers/quota.ts";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import { RoleConsumption } from "../../../src/core/model/offers/role-consumption.ts";
import { isWithin } from "../../../src/core/model/offers/roles.ts";
import { runs } from "../../support/property-runs.ts";
import { having, parsed, reserved } from "../model/resources/messages.ts";
import { decline, framework, shown } from "./scenario.ts";

function quota(guarantees: string, limits: string = ""): Quota {
  const read = (text: string): Map<string, number> =>
    new Map(
      text
        .split(";")
        .filter(Boolean)
        .map((part) => [part.split(":")[0]!, Number(part.split(":")[1]) * 1000]),
    );
  return { guarantees: read(guarantees), limits: read(limits) };
}

/** An allocator with the consumption that the registry would keep. Each role has one framework of the same name. */
class Cluster {
  readonly allocator = new Allocator();
  readonly stored = new RoleConsumption();

  constructor(totals: readonly (string | Resources)[], roles: readonly string[], quotas: Record<string, Quota>) {
    for (const [i, total] of totals.map(parsed).entries()) {
      this.allocator.addAgent(`a${i + 1}`, { total, active: true });
      this.stored.countReserved(total, 1);
    }
    for (const role of roles) this.allocator.addFramework(role, framework([role], { capabilities: { gpu: true, revocable: true } }));
    this.allocator.setQuotas(new Map(Object.entries(quotas)), this.stored);
  }

  launch({ role, agentId, resources }: Allocation): void {
    this.allocator.convertOffer(role, role, agentId, resources);
    this.stored.countHeld(role, resources, 1);
  }

  end({ role, agentId, resources }: Allocation): void {
    this.allocator.release(role, role, agentId, resources);
    this.stored.countHeld(role, resources, -1);
  }

  offers(): string[] {
    return shown(this.allocator.allocate(0)).map((line) =>
      line.slice(line.indexOf(" ") + 1).replace(/^/, `${line.slice(0, (line.indexOf(" ") - 1) / 2)} `),
    );
  }
}

const AGENT = "cpus:4;mem:1024";

test("16.3 an offer is chopped to the limit, and the rest goes to other roles", (t) => {
  const cluster = new Cluster([AGENT, AGENT], ["a", "b"], { a: quota("", "cpus:1;mem:100") });
  t.deepEqual(cluster.offers(), ["a a1 cpus:1;mem:100", "b a1 cpus:3;mem:924", `b a2 ${AGENT}`]);
});

test("16.3 a role at its limit of cpus is not offered memory alone, until a task ends", (t) => {
  const cluster = new Cluster([AGENT, AGENT], ["a"], { a: quota("", "cpus:4") });
  const [task, ...others] = cluster.allocator.allocate(0);
  t.deepEqual(others, []);
  cluster.launch(task!);
  t.deepEqual(cluster.allocator.explain("a", "a", "a2"), { reason: "quotaLimit", role: "a", name: "cpus" });
  cluster.allocator.setAgentActive("a1", false);
  cluster.end(task!);
  t.deepEqual(cluster.offers(), [`a a2 ${AGENT}`]);
});

test("16.3 an unmet guarantee is held back from other roles, even without a framework", (t) => {
  const cluster = new Cluster([AGENT, AGENT], ["b"], { a: quota("cpus:5") });
  t.deepEqual(cluster.offers(), ["b a1 cpus:3;mem:1024"]);
  t.deepEqual(cluster.allocator.explain("b", "b", "a2"), { reason: "quotaHeadroom", role: "a", name: "cpus" });
  cluster.allocator.addAgent("a3", { total: parsed("cpus:1"), active: true });
  t.deepEqual(cluster.offers(), ["b a3 cpus:1"]);
  cluster.allocator.setQuotas(new Map(), cluster.stored);
  t.deepEqual(cluster.offers().sort(), ["b a1 cpus:1", `b a2 ${AGENT}`]);
});

test("16.3 a role below its guarantee is served before roles with a smaller share", (t) => {
  const cluster = new Cluster([AGENT, AGENT, AGENT], ["a", "z"], { z: quota("cpus:8") });
  t.deepEqual(cluster.offers(), [`z a1 ${AGENT}`, `z a2 ${AGENT}`, `a a3 ${AGENT}`]);
});

test("16.3 descendants share their parent's limit, and a sibling's guarantee is kept within it", (t) => {
  const cluster = new Cluster([AGENT, AGENT], ["eng/web"], { eng: quota("", "cpus:5"), "eng/db": quota("cpus:2") });
  t.deepEqual(cluster.offers(), ["eng/web a1 cpus:3;mem:1024"]);
  t.deepEqual(cluster.allocator.explain("eng/web", "eng/web", "a2"), { reason: "quotaHeadroom", role: "eng/db", name: "cpus" });
  cluster.allocator.suppress("eng/web", ["eng/web"]);
  cluster.allocator.addFramework("eng/db", framework(["eng/db"]));
  t.is(Resources.sum(cluster.allocator.allocate(0).map(({ resources }) => resources)).scalar("cpus"), 2000);
});

test("16.2 a role's reservations count against its limit, and are offered even above it", (t) => {
  const cluster = new Cluster([AGENT, reserved("cpus:3", "a")], ["a"], { a: quota("", "cpus:2") });
  t.deepEqual(cluster.offers(), ["a a2 cpus(a dynamic):3"]);
});

test("16.2 an ancestor's reservation counts against the limit of the descendant that holds it", (t) => {
  const cluster = new Cluster(["cpus:4;cpus(eng):4;mem:64"], ["eng/web"], { "eng/web": quota("", "cpus:3") });
  t.deepEqual(cluster.offers(), ["eng/web a1 cpus(eng):3;mem:64"]);
});

test("16.2 revocable resources are outside quota", (t) => {
  const cluster = new Cluster([parsed("cpus:4").add(having("cpus:2", { revocable: true }))], ["a"], { a: quota("", "cpus:0") });
  t.deepEqual(cluster.offers(), ["a a1 cpus[revocable]:2"]);
});

test("16.3 a MOUNT disk is offered whole or not at all, and GPUs in whole numbers", (t) => {
  const cluster = new Cluster(["cpus:1;gpus:4;disk:10;disk[mount /m]:100"], ["a"], { a: quota("", "disk:100;gpus:1.5") });
  t.deepEqual(cluster.offers(), ["a a1 cpus:1;disk:10;gpus:1"]);
});

test("16.4 tasks on agents that the allocator does not know count against the limit", (t) => {
  const cluster = new Cluster([AGENT], ["a"], { a: quota("", "cpus:4") });
  cluster.stored.countHeld("a", parsed("cpus:4"), 1);
  t.deepEqual(cluster.offers(), []);
  t.true(cluster.allocator.isWithholding);
  cluster.stored.countHeld("a", parsed("cpus:1"), -1);
  t.deepEqual(cluster.offers(), ["a a1 cpus:1;mem:1024"]);
});

test("the work after a task ends at a limit does not grow with the cluster", (t) => {
  const callsWith = (agents: number): number => {
    const cluster = new Cluster(Array<string>(agents).fill(AGENT), ["a"], { a: quota("", "cpus:4") });
    const [task] = cluster.allocator.allocate(0);
    cluster.launch(task!);
    cluster.allocator.setAgentActive(task!.agentId, false);
    cluster.end(task!);
    let [calls, offers] = [0, 0];
    for (; cluster.allocator.pending; calls++) offers += cluster.allocator.allocate(0, 1).length;
    t.is(offers, 1);
    return calls;
  };
  t.is(callsWith(1000), callsWith(10));
});

const ROLES = ["*", "a", "a/x", "a/x/deep", "a/y", "b"];
const amount = (max: number): fc.Arbitrary<string> =>
  fc.option(fc.nat(max), { nil: undefined, freq: 3 }).map((cpus) => (cpus === undefined ? "" : `cpus:${cpus}`));
const quotaSets: fc.Arbitrary<Quotas> = fc
  .dictionary(
    fc.constantFrom(...ROLES.slice(1)),
    fc.tuple(amount(5), amount(12)).map(([guarantee, limit]) => quota(guarantee, limit)),
  )
  .map((quotas) => new Map(Object.entries(quotas)))
  .filter((quotas) => quotasError(quotas) === undefined);
const TOTALS = [AGENT, AGENT, "cpus:3;cpus(a):2;mem:1024", "cpus:2;cpus(a/x):1;mem:1024", "cpus:6;mem:1024"];

/** Counts the consumption of cpus from the definition, without the classes under test. */
function consumedBy(role: string, held: readonly Allocation[]): number {
  const isInside = (each: string): boolean => each === role || isWithin(each, role);
  const reservations = Resources.sum(TOTALS.map(parsed)).filter((entry) => isInside(entry.role));
  const others = held.filter((each) => isInside(each.role)).map(({ resources }) => resources.filter((entry) => !isInside(entry.role)));
  return Resources.sum([reservations, ...others]).scalar("cpus");
}

function unmetBelow(parent: string, quotas: Quotas, held: readonly Allocation[]): number {
  const children = ROLES.slice(1).filter((role) => role.split("/").slice(0, -1).join("/") === parent);
  const unmet = (role: string): number =>
    Math.max((quotas.get(role)?.guarantees.get("cpus") ?? 0) - consumedBy(role, held), unmetBelow(role, quotas, held));
  return children.reduce((sum, role) => sum + unmet(role), 0);
}

test("16.3, I42 no offer exceeds a limit or deepens a lack of headroom, and nothing that quota allows stays unoffered", async (t) => {
  const step = fc.oneof(
    { weight: 8, arbitrary: fc.record({ kind: fc.constantFrom("launch", "decline", "end", "suppress", "revive"), pick: fc.nat() }) },
    fc.record({ kind: fc.constant("quota" as const), quotas: quotaSets }),
  );
  const property = fc.property(
    quotaSets,
    fc.array(step, { minLength: 15, maxLength: 50 }),
    fc.constantFrom(3, 60, Infinity),
    (first, steps, budget) => {
      const cluster = new Cluster(TOTALS, ROLES, Object.fromEntries(first));
      const { allocator } = cluster;
      let quotas = first;
      const [offers, tasks]: [Allocation[], Allocation[]] = [[], []];
      const shortfall = (held: readonly Allocation[]): number => {
        const free =
          Resources.sum(TOTALS.map(parsed)).unreserved().scalar("cpus") -
          Resources.sum(held.map(({ resources }) => resources))
            .unreserved()
            .scalar("cpus");
        return Math.max(0, unmetBelow("", quotas, held) - free);
      };
      for (const next of steps) {
        do {
          for (const offer of allocator.allocate(0, budget)) {
            const [before, after] = [
              [...offers, ...tasks],
              [...offers, ...tasks, offer],
            ];
            for (const [role, { limits }] of quotas)
              t.true(consumedBy(role, after) <= Math.max(limits.get("cpus") ?? Infinity, consumedBy(role, before)));
            t.true(shortfall(after) <= shortfall(before));
            offers.push(offer);
          }
        } while (allocator.pending);
        t.deepEqual(allocator.invariants(), []);
        for (const role of ROLES) for (const i of TOTALS.keys()) t.not(allocator.explain(role, role, `a${i + 1}`).reason, "eligible");

        if (next.kind === "quota") {
          quotas = next.quotas;
          allocator.setQuotas(quotas, cluster.stored);
          continue;
        }
        const role = ROLES[next.pick % ROLES.length]!;
        if (next.kind === "suppress") allocator.suppress(role, [role]);
        else if (next.kind === "revive") allocator.revive(role, [role]);
        else if (next.kind === "end") for (const task of tasks.splice(next.pick % tasks.length, 1)) cluster.end(task);
        else if (next.kind === "decline") decline(allocator, offers.splice(next.pick % offers.length, 1), 0);
        else {
          for (const offer of offers.splice(next.pick % offers.length, 1)) {
            cluster.launch(offer);
            tasks.push(offer);
          }
        }
      }
    },
  );
  await fc.assert(property, runs(200));
});
