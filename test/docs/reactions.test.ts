/** Every automatic reaction in the manual has a test with a bystander: sound work that must stay untouched. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";

/** For each row of the page, the files below `test` with the title of the test in each. */
const TESTS = {
  "Memory limit": { "agent/containers/cgroups/memory-limit.test.ts": "a run ends when its child is killed for memory, and other runs continue" },
  "Memory shortage": {
    "agent/containers/cgroups/memory-shortage.test.ts": "a shortage ends a leak of any speed, and spares a larger database that is steady",
    "agent/containers/cgroups/memory-guard.test.ts": "the kernel kills a sudden leak, and spares a larger run that is steady beyond its reservation",
  },
  "Disk limit": { "agent/containers/disk/disk-use.test.ts": "a run that exceeds its disk limit is killed, and the reason survives an agent restart" },
  "Nearly full disk": { "agent/containers/disk/disk-use.test.ts": "on a nearly full disk, only a run that keeps writing beyond its limit is killed" },
  "Removal of sandboxes": {
    "agent/sandboxes/sandbox-collector.test.ts":
      "a task that needs room at once gets that of the oldest sandboxes that nobody holds, until it is enough",
  },
  "Removal of cached images": { "agent/images/images.test.ts": "releasing a run removes its roots, and pruning removes unused images" },
  "Removal of uploaded images": {
    "frameworks/services/features/images/hosts.test.ts":
      "23.4: an image leaves all hosts an hour after its last version, without the layers that others share",
    "frameworks/services/features/images/uploads.test.ts": "23.5: fifty deployments fit into the room of three, and keep the newest images",
  },
  "A disk for volumes leaves the offers": {
    "core/master/hosts/faults.test.ts": "5.9 a failed disk for volumes is listed and left out of offers, and the rest of its host is offered",
  },
  "A host with a failed disk counts as lost": {
    "frameworks/services/machine/instances/failed-disks.test.ts":
      "I89: when nine of ten hosts have a failed disk, each instance stays listed until its own replacement is ready",
  },
  "A singleton on a failed disk is killed": {
    "frameworks/services/machine/placement/singletons.test.ts": "8.23 of two singletons, only one is killed for a host with room for one",
  },
  "Failed checks do not count": {
    "agent/health/host-health.test.ts": "8.17 the failed check of a task counts while a disk hangs that it does not use, and afterwards",
  },
  "The instances of a silent host are unlisted and replaced": {
    "frameworks/services/machine/bystanders.test.ts": "a silent host loses only its own instance, and the one on another host stays listed",
  },
  "An agent that the leader cannot reach leaves the offers": {
    "core/master/hosts/silence.test.ts":
      "5.8 an agent that only a standby reaches loses its offer until it responds, and another agent keeps its offer",
  },
  "A host that is cut off leaves the cluster network's discovery": {
    "frameworks/services/features/routes/failed-links.test.ts":
      "29.4 a host that is cut off keeps its tasks, and only containers with a sibling elsewhere are unlisted",
  },
  "Containers fail on a host": {
    "frameworks/services/machine/placement/failing-runtimes.test.ts": "8.21 containers that run on a host stay when new ones begin to fail there",
  },
  "A duplicate is refused": {
    "core/master/agents/duplicates.test.ts": "8.22 a refused clone stays refused after a failover, and the original keeps its task",
  },
  "An agent is marked unreachable": {
    "core/master/hosts/faults.test.ts":
      "5.9 a host with a failed disk is unreachable from the ping timeout until its disk works, and the other host stays",
  },
  "An instance is recovered from its copy": {
    "chaos/sim/copies.test.ts": "I89: a writer on a failed second disk is recovered, and the writer beside it continues",
  },
  "Forbidden port": { "core/agent/bystanders.test.ts": "a forbidden port kills only the task that listens on it" },
  "Lost loopback port": {
    "agent/containers/oci/loopback-relay.test.ts": "a container ends when its relay dies, and another of its project keeps the port",
  },
  "Lost subnet": { "core/agent/bystanders.test.ts": "a lost subnet kills only the tasks that have an address in it" },
  "Hung start": {
    "agent/containers/oci/program-starts.test.ts": "8.19 a runtime that hangs delays neither other containers, nor a restart, nor its kill",
  },
  "Time limit": { "core/agent/bystanders.test.ts": "a time limit kills only the task that has it" },
  "Failed health check of a task": { "core/agent/bystanders.test.ts": "failed health checks kill only the task that has reached its own limit" },
  "Unlisting an instance": {
    "frameworks/services/machine/history/failed-checks.test.ts": "a failing instance is listed only while no other one is ready",
  },
  "Restarting an instance": {
    "frameworks/services/machine/bystanders.test.ts": "failed health checks restart a quarter of a service at a time, and no other service",
  },
  "Avoiding an instance": { "ingress/haproxy/writes.test.ts": "a write goes to another instance if an approved one refuses the connection" },
  "Automatic rollback": {
    "frameworks/services/machine/converge/rollout-deadline.test.ts":
      "an automatic rollback keeps the old instances, and is shown until the next apply",
  },
  "Correcting a sequential start": {
    "frameworks/services/machine/volumes/ensembles.test.ts":
      "a correction begins in the crashing index of a sequential start, and keeps the ready instance until others are ready",
  },
  "Rollback of a canary": {
    "frameworks/services/features/canary/canary.test.ts": "30.2: during an outage of the database neither version is judged, and afterwards both are",
  },
  "Scaling down": {
    "frameworks/services/features/autoscale/autoscale.test.ts": "a fall stops only the surplus instances, and none of another service",
  },
  Rebalancing: {
    "frameworks/services/machine/placement/rebalance.test.ts":
      "a takeover after any write or call of a move loses no capacity, and disturbs no other service",
  },
  "Making room": {
    "frameworks/services/machine/room/giving-way.test.ts":
      "21.13, I86: only as many instances as necessary leave the copy's host, and none stops before its successor is ready",
  },
  "Update in place": {
    "frameworks/services/machine/homes/homes.test.ts":
      "an update that would not fit in the old instance's place stops neither that instance nor its neighbour",
  },
  Preemption: {
    "core/master/claims/preemption.test.ts": "20.4: the youngest batch tasks end with a reason, and only the claimant is offered their resources",
  },
  "Cloud preemption": {
    "core/master/maintenance/preemption.test.ts":
      "17.7 a notice drains its agent only, and the next leader kills the remaining tasks at the deadline",
  },
  "End of a volume's holder": { "core/agent/guests.test.ts": "a holder's exit kills its guests, and no other task (24.3)" },
  "Restored machine": {
    "frameworks/services/machine/volumes/copies/rollbacks.test.ts":
      "21.15 a restored writer stops no other instance of its service, and no other service on its host",
  },
  "Empty volume": {
    "frameworks/services/machine/volumes/inventory/empty-volumes.test.ts":
      "21.14 a found volume holds no other service, and no service of another owner",
  },
  "Older volume": {
    "frameworks/services/machine/volumes/inventory/outdated-volumes.test.ts": "21.7 a plain volume is not held if only its own host is silent",
  },
  "Removal of a surplus copy": {
    "frameworks/services/machine/volumes/copies/surplus.test.ts":
      "I82: a long drain of the copy's host leaves its snapshots, and the stand-in is freed afterwards",
  },
  "Removal of an empty copy": {
    "frameworks/services/machine/volumes/copies/listings.test.ts": "21.12: a gone writer's empty copy is destroyed, and no volume of another service",
  },
  "Removal of a new volume": {
    "frameworks/services/machine/volumes/copies/listings.test.ts": "21.12: a launch that never starts destroys only its own new volume",
  },
  "Replacement after a restore": {
    "frameworks/services/features/routes/restore.test.ts":
      "an orphan gets no traffic of the next owner of its id, and that owner neither stops it nor gets its traffic",
  },
  "Overlapping runs": { "frameworks/cron/runs.test.ts": "a run replaces only the earlier run of its own job" },
  "Rescinding an offer": {
    "core/master/offers/old-offers.test.ts":
      "10.2: an old offer goes to a framework that waits, and its holder keeps its tasks and the offers that no other can use",
  },
  "Removal of a framework": { "core/master/bystanders.test.ts": "a framework's failover timeout kills only its own tasks" },
  "Task that reappears": {
    "core/master/bystanders.test.ts": "a task that was reported as ended is killed when it reappears, and its neighbour is not",
  },
  "A master passes its turn": {
    "master/election/reach.test.ts": "2.23 a master with few agents leads if the one with all agents cannot reach the store",
  },
  "New term after a clock was set": { "frameworks/clock-jumps.test.ts": "a new term with another clock stops no instance (11.3)" },
  "Change of leader": { "core/master/bystanders.test.ts": "a change of leader kills no task" },
};

const read = (path) => readFileSync(join(import.meta.dirname, "..", path), "utf8");
const rows = read("../docs/reference/reactions.md").split("\n## ")[0].match(/^\|.*/gm).slice(2);

test("each automatic reaction has a trigger, an effect and a brake", (t) => {
  for (const row of rows) t.is(row.split("|").filter((cell) => cell.trim() !== "").length, 4, row);
});

test("each automatic reaction has a test that exists", (t) => {
  const names = rows.map((row) => /^\| \[(.+?)\]/.exec(row)[1]);
  t.deepEqual(names.toSorted(), Object.keys(TESTS).toSorted());
  for (const [reaction, tests] of Object.entries(TESTS)) {
    t.notDeepEqual(tests, {}, reaction);
    for (const [file, title] of Object.entries(tests)) t.true(read(file).includes(`"${title}"`), `${file} has no test "${title}"`);
  }
});
