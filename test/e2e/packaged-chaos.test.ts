/** Runs `mesarch chaos` from the npm package's files, in a user's project, on a framework that uses `campaign`. */
import { spawnSync } from "node:child_process";
import { chmodSync, cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test from "ava";
import { findEtcd } from "../../src/cli/dev/etcd-binary.ts";

const root = join(import.meta.dirname, "../..");
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const project = mkdtempSync(join(tmpdir(), "mesarch-app-"));
const program = join("node_modules/mesarch", manifest.bin.mesarch);
const NOBODY = { uid: 65_534, gid: 65_534 };
/** Root becomes `nobody`, if that user can read the checkout, which has the dependencies. */
const user = spawnSync(process.execPath, ["-e", "fs.readdirSync(process.argv[1])", root], NOBODY).status === 0 ? NOBODY : {};

function chaos(etcd: string, ...args: string[]) {
  const env = {
    PATH: `${dirname(process.execPath)}:/usr/bin:/bin`,
    TMPDIR: project,
    INIT_CWD: "/",
    MESARCH_ETCD: etcd,
    MESARCH_TEST_TIMEOUT_SCALE: "10",
  };
  return spawnSync(process.execPath, [program, "chaos", ...args], { ...user, cwd: project, env, encoding: "utf8", timeout: 540_000 });
}

test.before(() => {
  chmodSync(project, 0o1777);
  for (const path of ["package.json", ...manifest.files].filter((each) => existsSync(join(root, each)))) {
    cpSync(join(root, path), join(project, "node_modules/mesarch", path), { recursive: true });
  }
  for (const path of Object.keys(manifest.dependencies).map((name) => `node_modules/${name}`)) {
    mkdirSync(dirname(join(project, path)), { recursive: true });
    symlinkSync(join(root, path), join(project, path));
  }
  const keeper = readFileSync(join(root, "chaos/real/user-framework/keeper.ts"), "utf8");
  writeFileSync(join(project, "keeper.mts"), keeper.replace("../../../src/sdk/index.ts", "mesarch"));
});

test.after.always(() => rmSync(project, { recursive: true, force: true }));

test.serial("wrong arguments and a missing etcd are explained before anything starts", (t) => {
  const usage = chaos("", "--check", "true");
  t.is(usage.status, 64);
  t.regex(usage.stderr, /^--check needs --framework\nusage:\n {2}mesarch chaos /);
  t.like(chaos("/nowhere"), { status: 3, stderr: "/nowhere --version failed; set MESARCH_ETCD to an etcd program\n" });
});

test.serial("the shortest run kills the leader, and a sound framework proves that it still works", async (t) => {
  const size = ["--time=1", "--seed=1", "--masters=2", "--agents=1", "--loopback", "--report=report"];
  const framework = ["--framework", "node keeper.mts", "--proof", "replace", "--check", `node ${program} task list | grep worker-3`];
  const { stdout, stderr } = chaos((await findEtcd()).path, ...size, ...framework);
  t.log(stderr + stdout);
  t.regex(stdout, /^Faults +kill-leader$/m);
  t.regex(stdout, /Failover at \d+ s, with 3 tasks: it killed 0 and launched 0\./);
  t.regex(stdout, /killed its task worker-\d\. It acknowledged that, and launched another\.\n +Your check passed\./);
  t.regex(stdout, /^Again +mesarch chaos --time 1 /m);
  // The other verdicts include bounds on time, which a busy machine may miss.
  const { verdicts } = JSON.parse(readFileSync(join(project, "report/report.json"), "utf8"));
  for (const name of ["framework", "I6", "I7", "I8"]) t.is(verdicts.find(({ invariant }) => invariant === name).outcome, "held", name);
  const history = readFileSync(join(project, "report/history.jsonl"), "utf8");
  for (const op of ["agentContact", "agentAcknowledged"]) t.true(history.includes(`"op":"${op}"`), op);
});
