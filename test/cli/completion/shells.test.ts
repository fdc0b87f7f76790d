/** Types into real shells on a terminal, and checks the arguments that the completed command receives. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, globSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { scripts } from "../../../src/cli/completion/scripts.ts";
import { Tasks } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { eventually } from "../../support/time/eventually.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { Linux } from "../../support/prerequisites.ts";

const root = join(import.meta.dirname, "../../..");
const tools = join(root, ".tools");
const ODD_ID = `web:$(touch executed) \`touch executed\`;'"!! *{a,b}\\ $HOME=é>executed|&#'`;

/** A shell that is unpacked into .tools needs the paths of its own files. */
const zshModules = globSync(join(tools, "usr/lib/*/zsh/*"))[0];
const zshPaths = `module_path=(${zshModules}); fpath=(${tools}/usr/share/zsh/functions/**/*(/))`;
const shells = {
  bash: { start: "bash --noprofile --rcfile rc -i", rc: "PS1='prompt> '; source script" },
  zsh: {
    start: "zsh -d -i",
    rc: `command -v zsh | grep -q '^${tools}' && { ${zshPaths}; }; PS1='prompt> '; autoload compinit; compinit -u -D; source ./script`,
  },
  fish: {
    start: "fish --no-config -i -C 'source rc'",
    rc: "function fish_prompt; echo 'prompt> '; end; set fish_autosuggestion_enabled 0; source script",
  },
};

for (const [shell, { start, rc }] of Object.entries(shells)) {
  const Host = { missing: Linux.missing ?? missingProgram("script", shell) };
  test.serial.skipIf(Host.missing)(`${shell} completes commands, files and ids, and never executes an id`, async (t) => {
    await using master = await FakeMaster.start("m1");
    master.lead(5);
    const tasks = [ODD_ID, "--masters=other", "db\n1"].map((value) => ({ record: { info: { taskId: { value } } }, shownState: 1 }));
    master.onOperator = () => ({ $case: "tasks", value: Tasks.fromPartial({ tasks }) });
    const home = mkdtempSync(join(tmpdir(), "mesarch-completion-"));
    t.teardown(() => rmSync(home, { recursive: true, force: true }));
    const program = `#!/bin/sh
[ "$1" != completion ] || exec "${process.execPath}" "${root}/src/cli/main.ts" "$@"
printf '%s\\0' "$@" > arguments.new && mv arguments.new arguments`;
    writeFileSync(join(home, "mesarch"), program, { mode: 0o755 });
    for (const [name, text] of Object.entries({ script: scripts[shell], rc, ".zshrc": rc, "web.yaml": "" })) writeFileSync(join(home, name), text);
    const libraries = globSync(join(tools, "usr/lib/*-linux-*")).join(":");
    const env = {
      HOME: home,
      PATH: `${home}:${process.env["PATH"]}`,
      NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"],
      TERM: "xterm",
      LANG: "C.UTF-8",
      SHELL: "/bin/sh",
    };
    const terminal = spawn("script", ["-qec", `LD_LIBRARY_PATH=${shell === "fish" ? libraries : ""} exec ${start}`, "/dev/null"], { cwd: home, env });
    const closed = once(terminal, "close");
    t.teardown(async () => void (terminal.kill("SIGKILL"), await closed));
    // A reply to the shell may be written after it has exited.
    terminal.stdin.on("error", () => {});
    let screen = "";
    terminal.stdout.on("data", (data) => {
      screen += data;
      // Newer shells wait for the terminal's device attributes.
      if (/\[0?c/.test(String(data))) terminal.stdin.write("\x1b[?1;2c");
    });
    const enter = async (keys: string): Promise<string[]> => {
      await eventually("the prompt", () => screen.includes("prompt> "));
      rmSync(join(home, "arguments"), { force: true });
      terminal.stdin.write(`mesarch ${keys}\r`);
      await eventually(keys, () => existsSync(join(home, "arguments"))).catch((error) => t.fail(`${error.message}\n${screen}`));
      return readFileSync(join(home, "arguments"), "utf8").split("\0").slice(0, -1);
    };
    const connection = ["--masters", master.address, "--timeout", "60s"];
    const kill = `task kill ${connection.join(" ")}`;

    t.deepEqual(await enter("status --output=ya\t"), ["status", "--output=yaml"]);
    t.deepEqual(await enter("service app\twe\t"), ["service", "apply", "web.yaml"]);
    for (const typed of ["", "web:", "'we", '"we']) t.deepEqual(await enter(`${kill} ${typed}\t`), ["task", "kill", ...connection, ODD_ID], typed);
    // A shell saves its history as it exits, which must happen before its home directory is removed.
    terminal.stdin.write("exit\r");
    await closed;
    t.false(readdirSync(home).includes("executed"));
  });
}
