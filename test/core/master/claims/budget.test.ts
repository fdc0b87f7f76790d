import test from "ava";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { claim, needs, resources, Rig } from "./rig.ts";

const batch = (text: string) => ({ priority: "batch", resources: resources(text) });
const SMALL = { limits: { cpus: 0.2, mem: 128 } };

/** Tasks t0 to t3, each with 2 cpus and one part of every resource that the limit does not count. */
function withFourHolders(quota: object = SMALL): Rig {
  const rig = new Rig();
  const tasks = [0, 1, 2, 3].map((i) => [`t${i}`, batch(`cpus:2;mem:32;disk:10;ports:[8${i}-8${i}];slots:{s${i}}`)]);
  rig.agent(Object.fromEntries(tasks), { resources: "cpus:64;mem:1024;disk:40;ports:[80-83];slots:{s0,s1,s2,s3}" });
  rig.setQuota("prod", quota);
  return rig;
}

function withFullAgents(task: string, limits: object): Rig {
  const rig = new Rig();
  for (const id of ["a", "b", "c", "d"]) rig.agent({ [id]: batch(task) }, { resources: task });
  rig.setQuota("prod", { limits });
  return rig;
}

for (const [title, wanted] of [
  ["fixed ports", { resources: resources("ports:[80-83]") }],
  ["any ports", { resources: resources("cpus:0.001;mem:128"), ports: 4 }],
  ["a set", { resources: resources("slots:{s0,s1,s2,s3}") }],
  ["disk", { resources: resources("cpus:0.1;disk:40") }],
] as const) {
  test(`20.6: ${title} cannot justify more victims than the role's limit`, (t) => {
    const [small, large] = [withFourHolders(), withFourHolders({ limits: { cpus: 8 } })];
    for (const rig of [small, large]) rig.wait(5, needs(0, wanted));
    t.deepEqual([small.victims.length, large.victims.length], [0, 4]);
  });
}

test("20.6: a small role gets one fixed port immediately, and the next one after five minutes", (t) => {
  const rig = withFourHolders();
  const onPort = (port: number) => needs(0, { ids: [`p${port}`], resources: resources(`cpus:0.1;ports:[${port}-${port}]`) });
  rig.wait(2, onPort(80));
  rig.end("t0");
  t.deepEqual(rig.claimedOffer.claims.ids, ["p80"]);
  rig.prod.decline(0, [...rig.prod.offers.keys()]);
  rig.wait(280, onPort(81));
  t.deepEqual(rig.victims, ["t0"]);
  rig.wait(30, onPort(81));
  t.deepEqual(rig.victims, ["t0", "t1"]);
});

test("20.6: tiny claims for many hosts end one large task", (t) => {
  const rig = withFullAgents("cpus:4", { cpus: 0.2 });
  rig.wait(10, needs(0.001, { ids: ["w", "x", "y", "z"], onePerHost: true }));
  t.is(rig.victims.length, 1);
});

for (const [title, launches, victims] of [
  ["declines its offers stops preempting at its limit", false, 2],
  ["uses what it has preempted can preempt again", true, 4],
] as const) {
  test(`20.6: a role that ${title}`, (t) => {
    const rig = withFullAgents("cpus:2", { cpus: 4 });
    for (const [index, id] of ["a", "b", "c", "d"].entries()) {
      const agent = rig.agents[index];
      rig.wait(2, needs(2, { ids: [id], conditions: [[{ of: "hostname", equals: `h${index + 1}` }]] }));
      if (!rig.victims.includes(id)) break;
      rig.end(id);
      claim(rig.prod);
      if (launches) {
        rig.launch(agent, `own-${id}`, { cpus: 2 }, rig.prod);
        rig.end(`own-${id}`, TaskState.TASK_FINISHED);
      }
      rig.prod.decline(3_600, [...rig.prod.offers.keys()]);
    }
    t.is(rig.victims.length, victims);
  });
}

test("20.6: a role that lacks only cpus is not charged for its victims' memory", (t) => {
  const rig = withFullAgents("cpus:1", { cpus: 4, mem: 128 });
  for (const id of ["e", "f"]) rig.agent({ [id]: batch("cpus:1;mem:4096") }, { resources: "cpus:1;mem:8192" });
  rig.wait(5, needs(0, { ids: ["x", "y"], resources: resources("cpus:1;mem:64") }));
  t.deepEqual(rig.victims, ["e", "f"]);
});
