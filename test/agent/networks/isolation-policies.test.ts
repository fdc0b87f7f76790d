/** Which identity and policy a run gets, and how the agent follows the services framework. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as settle } from "node:timers/promises";
import test from "ava";
import { HOSTS, Labels } from "../../../src/agent/networks/isolation/labels.ts";
import { parsePolicies, RunPolicies } from "../../../src/agent/networks/isolation/policies.ts";
import { PolicyFeed } from "../../../src/agent/networks/isolation/policy-feed.ts";
import { subjectsIn } from "../../../src/agent/runs/network-subjects.ts";
import type { Subject } from "../../../src/core/interfaces/network-subjects.ts";
import { networkInfosOf, networksOf } from "../../../src/core/agent/networks.ts";
import type { Run } from "../../../src/core/agent/state.ts";
import type { ServicesRequest } from "../../../src/core/interfaces/services-api.ts";
import { INTERNAL_NETWORK_LABEL, MAX_GROUPS, MAX_PEERS } from "../../../src/core/model/network/network-policy.ts";
import { DNS_SEARCH_VARIABLE } from "../../../src/core/model/network/service-dns.ts";
import { OWNER_LABEL } from "../../../src/core/model/access/task-owner.ts";
import { abortable } from "../../../src/util/async/abort.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { TaskAccepted } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import { ContainerInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const ALICE = { owner: "alice", groups: ["/shop"] };

function subjectOf(frameworkName: string, task: object): Subject {
  const accepted = TaskAccepted.fromPartial({
    framework: { name: frameworkName, principal: "framework" },
    task: { taskId: { value: "task" }, ...task },
  });
  const run = { id: "run", tasks: new Map([["launch", { accepted }]]), members: new Map() } as Run;
  return subjectsIn({ runs: new Map([["run", run]]) }).get("run")!;
}

test("25.1 a container has its owner's identity, with its own groups or else that of its project", (t) => {
  const command = { environment: { variables: [{ name: DNS_SEARCH_VARIABLE, value: "shop.team._1234.services.mesarch" }] } };
  const labels = {
    labels: [
      { key: OWNER_LABEL, value: "alice" },
      { key: INTERNAL_NETWORK_LABEL, value: "true" },
    ],
  };
  t.like(subjectOf("services", { command, labels }), {
    policy: { identity: { owner: "alice", groups: ["/team/shop"] }, isInternal: true },
    taskIds: ["task"],
  });
  t.deepEqual(subjectOf("other", {}).policy, { identity: { owner: "framework", groups: ["/"] }, peers: [] });
  t.deepEqual(subjectOf("other", {}).taskIds, []);
  const groups = Array.from({ length: 26 }, (_, at) => String.fromCharCode(97 + at));
  const container = ContainerInfo.fromPartial({ networkInfos: [{ name: "cluster", groups }] });
  t.deepEqual(subjectOf("other", { command, container }).policy.identity.groups, groups.slice(0, MAX_GROUPS));
  const [reported] = networkInfosOf({ namespace: "", networks: [{ name: "cluster", addresses: [] }] }, networksOf(container)!);
  t.deepEqual(reported!.groups, groups.slice(0, MAX_GROUPS));
});

test("25.2 a label is the same in every release, depends on the key, and is never an address of the tunnel", (t) => {
  const labels = new Labels("key");
  t.is(labels.addressOf(HOSTS), "9e:f4:85:b7:98:49");
  t.not(new Labels("other").addressOf(HOSTS), labels.addressOf(HOSTS));
  for (let at = 0; at < 200; at += 1) t.regex(labels.addressOf(String(at)), /^[\da-f][6e](:[\da-f]{2}){5}$/);
});

test("25.5 invalid policies are dropped, and the others are bounded", (t) => {
  const entry = (taskId: string, policy: unknown): object => ({ taskIds: [taskId], policy });
  const { policies } = parsePolicies({
    revision: "1",
    policies: [
      null,
      entry("no groups", { identity: { owner: "alice", groups: [] }, peers: [] }),
      entry("no owner", { identity: { groups: ["/"] }, peers: [] }),
      entry("valid", { identity: ALICE, peers: Array.from({ length: 1_000 }, () => ALICE), admitsAll: "no" }),
    ],
  });
  t.deepEqual([...policies!], [["valid", { identity: ALICE, peers: Array.from({ length: MAX_PEERS }, () => ALICE) }]]);
  t.throws(() => parsePolicies("<html>"), { code: "invalid" });
});

test("25.5 a policy applies only to a task of its owner, and outlives its entry and the agent", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-policies-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const policies = await RunPolicies.open(join(directory, "file"));
  const policy = { identity: ALICE, peers: [], admitsAll: true } as const;
  const ownedBy = (value: string): Subject => subjectOf("services", { labels: { labels: [{ key: OWNER_LABEL, value }] } });
  policies.listed = new Map([["task", policy]]);
  t.is(policies.of("run", ownedBy("bob")), undefined);
  t.is(policies.of("run", ownedBy("alice")), policy);
  await policies.keep(new Map([["run", policy]]));
  t.deepEqual((await RunPolicies.open(join(directory, "file"))).of("run", ownedBy("alice")), policy);
});

test("25.5 the feed is idle without containers, delays a start by 2 s at most, and reports only a lasting outage", async (t) => {
  const [clock, stop] = [new ManualClock(), new AbortController()];
  t.teardown(() => stop.abort());
  const calls: PromiseWithResolvers<unknown>[] = [];
  const reported: unknown[] = [];
  const call = ({ signal }: ServicesRequest): Promise<unknown> => abortable(calls[calls.push(Promise.withResolvers()) - 1]!.promise, signal);
  const options = { api: { call }, agentId: () => "agent", clock, onUnreachable: (error: unknown) => void reported.push(error) };
  const feed = new PolicyFeed(options, { receive: () => {}, apply: async () => {} });
  feed.run(stop.signal).catch(() => {});
  await settle();
  t.is(calls.length, 0);

  feed.setNeeded(true);
  const waiting = feed.waitUntil(() => false);
  await settle();
  clock.advance(2_000);
  await waiting;
  const failFor = async (seconds: number, error: Error): Promise<void> => {
    for (let second = 0; second < seconds; second += 1) {
      calls.at(-1)!.reject(error);
      await settle();
      clock.advance(1_000);
      await settle();
    }
  };
  await failFor(10, new MesarchError("unavailable", "a standby takes over"));
  await feed.waitUntil(() => false);
  t.deepEqual(reported, []);
  await failFor(20, new MesarchError("unavailable", "down"));
  t.is(reported.length, 1);
});
