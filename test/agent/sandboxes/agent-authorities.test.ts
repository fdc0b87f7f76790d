import { mkdir, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { AgentAuthorities } from "../../../src/agent/sandboxes/agent-authorities.ts";
import { AUTHORITIES_FILE } from "../../../src/util/files/authorities-file.ts";
import { eventually } from "../../support/time/eventually.ts";

const MINUTE = 60_000;

const material = { ca: "pem", cert: "", key: "" };
const known = { material: () => material, isKnownBy: async () => true };

async function temporary(t: ExecutionContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-authorities-"));
  t.teardown(() => rm(directory, { recursive: true }));
  return directory;
}

test("the CA file is readable by the sandbox's user, who cannot redirect the write with a link", async (t) => {
  const directory = await temporary(t);
  const [sandbox, other] = [join(directory, "sandbox"), join(directory, "other")];
  await writeFile(other, "others'");
  await mkdir(sandbox);
  await symlink(other, join(sandbox, AUTHORITIES_FILE));
  const authorities = new AgentAuthorities({ ...known, sandboxes: () => [], clock: new ManualClock(), onProblem: () => {} });
  await authorities.install(sandbox);
  t.is(await readFile(other, "utf8"), "others'");
  t.is(await readFile(join(sandbox, AUTHORITIES_FILE), "utf8"), "pem");
  t.is((await stat(join(sandbox, AUTHORITIES_FILE))).mode & 0o777, 0o644);
  t.deepEqual(await readdir(sandbox), [AUTHORITIES_FILE]);
});

test("the parent of the first sandbox is accessible to all users, and a failed write does not prevent a start", async (t) => {
  const directory = await temporary(t);
  const problems: string[] = [];
  const authorities = new AgentAuthorities({
    ...known,
    sandboxes: () => [],
    clock: new ManualClock(),
    onProblem: (sandbox) => void problems.push(sandbox),
  });
  const sandbox = join(directory, "sandboxes", "first");
  await authorities.install(sandbox);
  t.is((await stat(join(directory, "sandboxes"))).mode & 0o777, 0o755);
  await rm(join(sandbox, AUTHORITIES_FILE));
  await mkdir(join(sandbox, AUTHORITIES_FILE));
  await authorities.install(sandbox);
  t.deepEqual(problems, [sandbox]);
  t.deepEqual(await readdir(sandbox), [AUTHORITIES_FILE]);
});

test("a failed write to one sandbox is reported once, is retried, and does not affect other sandboxes", async (t) => {
  const directory = await temporary(t);
  const sandboxes = ["first", "second"].map((name) => join(directory, name));
  const [first, second] = sandboxes as [string, string];
  for (const sandbox of [first, second]) await mkdir(sandbox);
  await mkdir(join(first, AUTHORITIES_FILE, "in the way"), { recursive: true });
  const clock = new ManualClock();
  const problems: string[] = [];
  const authorities = new AgentAuthorities({
    ...known,
    sandboxes: () => sandboxes,
    clock,
    onProblem: (sandbox) => void problems.push(sandbox),
  });
  const ending = new AbortController();
  const stopped = t.throwsAsync(authorities.keepCurrent(ending.signal), { name: "AbortError" });
  const polled = (): Promise<unknown> => eventually("the poll has finished", () => clock.nextDue() !== undefined);
  await polled();
  t.is(await readFile(join(second, AUTHORITIES_FILE), "utf8"), "pem");
  clock.advance(MINUTE);
  await polled();
  t.deepEqual(problems, [first]);
  await rm(join(first, AUTHORITIES_FILE), { recursive: true });
  clock.advance(MINUTE);
  await polled();
  t.is(await readFile(join(first, AUTHORITIES_FILE), "utf8"), "pem");
  ending.abort();
  await stopped;
});
