/** The parts of `service forward` and `service cp` that need no cluster. */
import test from "ava";
import { planCopy } from "../../src/cli/services/cp.ts";
import { forwardedPort, parsePortArgument } from "../../src/cli/services/forward/ports.ts";
import { Targets } from "../../src/cli/services/forward/targets.ts";
import { progressOn } from "../../src/cli/task/copy-progress.ts";
import { MesarchError } from "../../src/util/base/errors.ts";
import { ManualClock } from "../support/time/manual-clock.ts";

const inContainer = (name, containerPort, protocol = "tcp") => ({ name, protocol, containerPort, servicePort: 10_000 });
const onHost = (name, port, servicePort = 0) => ({ name, protocol: "tcp", containerPort: port, hostPort: port, servicePort });
function choose(argument, ports, later = ports) {
  const { local, remoteIn } = forwardedPort("/db", argument === undefined ? ({} as any) : parsePortArgument(argument), ports);
  return [local, remoteIn(later)];
}

test("a port is chosen by number, by name, or as the only one", (t) => {
  const ports = [inContainer("sql", 5432), inContainer("stats", 8125, "udp")];
  t.deepEqual(choose(undefined, ports), [[5432, 0], 5432]);
  t.deepEqual(choose("15432:", ports), [[15432], 5432]);
  t.deepEqual(choose("15432:sql", ports), [[15432], 5432]);
  t.deepEqual(choose("5432", ports), [[5432], 5432]);
  t.deepEqual(choose(":9000", ports), [[0], 9000]);
  t.throws(() => choose("8125", ports), { message: /is UDP/ });
  t.is(t.throws<any>(() => choose("web", ports)).remedy, "Choose one of: sql (5432).");
  t.throws(() => choose(undefined, [...ports, inContainer(undefined, 80)]), { message: "/db has several ports" });
  t.throws(() => choose(undefined, []), { message: "/db declares no TCP port" });
  for (const text of ["", "0", "70000", "70000:80", "web:80", "127.0.0.1:80:80"])
    t.throws(() => parsePortArgument(text), { message: /is not a port/ });
});

test("a port on the host's network follows the allocation of each instance", (t) => {
  const ports = [onHost("a", 31_000), onHost(undefined, 31_001, 5432)];
  const later = [onHost("a", 31_500), onHost(undefined, 31_501, 5432)];
  t.deepEqual(choose("a", ports, later), [[0], 31_500]);
  t.deepEqual(choose("5432", ports, later), [[5432], 31_501]);
  t.deepEqual(choose("80:31001", ports, later), [[80], 31_501]);
});

test("connections follow a new primary, and keep the last instance while the cluster does not answer", async (t) => {
  const clock = new ManualClock();
  const { signal } = new AbortController();
  let answer: any = async () => "new";
  const targets = new Targets("old" as any, () => answer(), clock);
  const later = async () => {
    clock.advance(1_000);
    return targets.current(signal) as any;
  };
  t.is<any, any>(await targets.current(signal), "old");
  t.is(await later(), "new");
  answer = () => Promise.reject(new MesarchError("no_leader", "no leader"));
  t.is(await later(), "new");
  answer = () => Promise.reject(new MesarchError("refused", "revoked"));
  await t.throwsAsync(later(), { code: "refused" });
  answer = () => new Promise(() => {});
  clock.advance(1_000);
  const waiting = targets.current(signal);
  for (let second = 0; second < 5; second += 1) {
    clock.advance(1_000);
    await new Promise(setImmediate);
  }
  t.is<any, any>(await waiting, "new");
});

test("exactly one side of a copy is in a service", (t) => {
  t.deepEqual(planCopy("/shop/db:/tmp/a:b", "./c:d"), { direction: "out", serviceId: "/shop/db", remote: "/tmp/a:b", local: "./c:d" });
  t.deepEqual(planCopy("dump.sql", "db:"), { direction: "in", serviceId: "db", remote: ".", local: "dump.sql" });
  t.like(planCopy("/tmp/12:00.sql", "db:/tmp"), { direction: "in", serviceId: "db", local: "/tmp/12:00.sql" });
  t.throws(() => planCopy("a", "b"), { message: /neither/ });
  t.throws(() => planCopy("a:x", "b:y"), { message: /both/ });
  t.throws(() => planCopy("a:x", ""), { message: /empty/ });
});

test("without a terminal, a long copy prints a plain line of progress every 10 s", async (t) => {
  const clock = new ManualClock();
  const lines: unknown[] = [];
  const onProgress = progressOn({ stderr: { write: (line) => lines.push(line) } } as any, clock);
  for (let second = 1; second <= 25; second += 1) {
    clock.advance(1_000);
    onProgress({ files: 0, bytes: second, skipped: 0, failed: 0 }, 100);
  }
  t.deepEqual(lines, ["copying: 10B of 100B\n", "copying: 20B of 100B\n"]);
});
