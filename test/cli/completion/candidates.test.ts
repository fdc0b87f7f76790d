import { execFileSync } from "node:child_process";
import { join } from "node:path";
import test from "ava";
import * as fc from "fast-check";
import { root } from "../../../scripts/install/tools.ts";
import { bashReply, parseBashLine } from "../../../src/cli/completion/bash-words.ts";
import { commandTree } from "../../../src/cli/completion/command-tree.ts";
import { expectedAfter } from "../../../src/cli/completion/expected.ts";
import { runCli } from "../../../src/cli/program.ts";
import { Agents, Frameworks } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";
import { runs } from "../../support/property-runs.ts";

async function candidates(line: string): Promise<string[]> {
  const io = memoryIo();
  const code = await runCli(["completion", "candidates", "fish", "--", "mesarch", ...line.split(" ")], io);
  return [String(code), ...io.out().trim().split("\n")].map((each) => each.split("\t")[0]!);
}

test("commands, options and their choices are completed, but not hidden ones", async (t) => {
  const cases = {
    sta: ["status"],
    "--timeout 5s task ki": ["kill"],
    "task ls --fra": ["--framework"],
    "task list -o ": ["table", "wide", "json", "yaml"],
    "task logs --tail ": [],
    "completion ": ["bash", "zsh", "fish"],
    "data restore ": ["copy", "backup", "kept", "directory"],
    "service re": ["restart", "remove", "restore"],
    "data restore copy --host-": ["--host-is-off"],
    "help ex": ["exit-codes"],
    "status --no": [],
    "nonsense --x y": [],
  };
  for (const [line, values] of Object.entries(cases)) t.deepEqual(await candidates(line), ["0", "values", ...values], line);
});

test("the built command completes the same words without loading the command that they name", async (t) => {
  const recorder = `import { registerHooks } from "node:module"; registerHooks({ load: (url, context, next) => (console.log(url), next(url, context)) })`;
  const node = ["--import", `data:text/javascript,${recorder}`, "--", join(root, "dist/src/cli/main.js")];
  for (const line of ["service ", "data restore copy --"]) {
    const args = [...node, "completion", "candidates", "fish", "--", "mesarch", ...line.split(" ")];
    const [loaded, output] = execFileSync(process.execPath, args, { encoding: "utf8" }).split("values\n");
    const values = output.trim().split("\n");
    t.deepEqual(["0", "values", ...values.map((each) => each.split("\t")[0])], await candidates(line));
    t.deepEqual(loaded.match(/(?<=\/bundle\/)(?:completion|service|data)(?=-\w+\.js)/g), ["completion"]);
  }
});

test("each argument is completed with names of its kind", async (t) => {
  const cases = {
    task: ["task logs -f ", "task stats a ", "trace task ", "task exec -it "],
    agent: ["agent drain ", "task list --agent ", "task list --agent=", "unreserve "],
    host: ["maintenance down a ", "data restore copy --host "],
    framework: ["framework teardown ", "operation list --framework "],
    role: ["quota set ", "run --role "],
    service: ["service logs ", "data copies ", "data restore backup "],
    job: ["cron history "],
    context: ["context use ", "--context ", "status --context "],
    files: [
      "service apply ",
      "secret set key ",
      "data restore directory db 0 ",
      "master --config ",
      "status --identity ",
      "task exec web-1 ls -",
      "run cat ",
    ],
  };
  for (const [kind, lines] of Object.entries(cases)) {
    for (const line of lines) {
      const words = line.split(" ");
      t.is(expectedAfter(await commandTree(words.slice(0, -1), memoryIo()), words).what, kind, line);
    }
  }
});

test("names come from the cluster on the command line, also without a leader", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.onOperator = ({ call }) =>
    call?.$case === "listAgents"
      ? { $case: "agents", value: Agents.fromPartial({ agents: [{ id: "S1", record: { info: { hostname: "host1" } } }] }) }
      : {
          $case: "frameworks",
          value: Frameworks.fromPartial({ frameworks: ["web", "web", "-y", "a\tb"].map((name, i) => ({ id: `F${i}`, record: { info: { name } } })) }),
        };
  const connection = `--masters=${master.address} --timeout 60s`;
  t.deepEqual(await candidates(`${connection} task list --agent=h`), ["0", "values", "--agent=host1"]);
  t.deepEqual(await candidates(`framework offers ${connection} `), ["0", "values", "web", "F0", "F1", "F2", "F3"]);
});

test("a cluster that cannot be reached gives no candidates and no error", async (t) => {
  t.deepEqual(await candidates("task kill --masters 127.0.0.1:1 --timeout 50ms "), ["0", "values"]);
});

test("bash reads a reply back as the value, in every kind of quotation", async (t) => {
  const values = await fc.sample(fc.string({ unit: fc.constantFrom(..."ab '\"\\$`!*;&|<>(){}[]~#=é".split("")), minLength: 1 }), runs(200));
  const words = values.flatMap((value) =>
    ["", "'", '"'].map((quote) => {
      const reply = bashReply(parseBashLine(`mesarch ${quote}x`), "x", `x${value}`);
      return `${quote}${reply}${quote !== "" && !reply.endsWith(quote) ? quote : ""}`;
    }),
  );
  const expected = values.flatMap((value) => Array(3).fill(`x${value}`));
  t.deepEqual(
    execFileSync("bash", { input: `printf '%s\\0' ${words.join(" ")}`, encoding: "utf8" })
      .split("\0")
      .slice(0, -1),
    expected,
  );
  t.deepEqual(parseBashLine(words.join(" ")).words, expected);
});
