/** Packs a copy of the project whose Java build is a stand-in, and runs `mesarch classpath` from the unpacked archive. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test, { type ExecutionContext } from "ava";

const root = join(import.meta.dirname, "../..");
const JAR = "drivers/java/target/mesarch-mesos-driver.jar";
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

function packAndRun(t: ExecutionContext, javaBuild: string) {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), "mesarch-classpath-")));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const run = (program: string, ...args: string[]) => spawnSync(program, args, { cwd: directory, encoding: "utf8" });
  for (const path of ["dist/src/cli/main.js", "dist/src/bundle", "scripts/build/prepack.sh"]) {
    cpSync(join(root, path), join(directory, path), { recursive: true });
  }
  // Without `prepare`, which would compile the sources again.
  writeFileSync(join(directory, "package.json"), JSON.stringify({ ...manifest, scripts: { ...manifest.scripts, prepare: undefined } }));
  writeFileSync(join(directory, "scripts/build/java-driver.sh"), `#!/bin/sh\n${javaBuild}\n`, { mode: 0o755 });
  mkdirSync(dirname(join(directory, JAR)), { recursive: true });
  writeFileSync(join(directory, JAR), "outdated\n");
  writeFileSync(join(directory, ".gitignore"), "dist/\ndrivers/java/target/\n");

  const packed = run("npm", "pack", "--silent", "--offline", "--no-update-notifier", `--cache=${join(directory, "cache")}`);
  t.is(packed.stdout, `mesarch-${manifest.version}.tgz\n`, packed.stderr);
  t.is(run("tar", "-xzf", packed.stdout.trim()).status, 0);
  symlinkSync(join(root, "node_modules"), join(directory, "node_modules"));
  // npm installs the command as a symbolic link.
  symlinkSync(join("package", manifest.bin.mesarch), join(directory, "mesarch"));
  return { jar: join(directory, "package", JAR), result: run(process.execPath, "mesarch", "classpath") };
}

test("the package includes a freshly built jar, and mesarch classpath prints its path", (t) => {
  const { jar, result } = packAndRun(t, `echo compiling; echo fresh > ${JAR}`);
  t.like(result, { status: 0, stdout: `${jar}\n`, stderr: "" });
  t.is(readFileSync(jar, "utf8"), "fresh\n");
});

test("without a JDK the package has no jar, and mesarch classpath exits with 3 and explains how to build it", (t) => {
  const { jar, result } = packAndRun(t, "exit 1");
  t.like(result, { status: 3, stdout: "" });
  t.true(result.stderr.includes(jar), result.stderr);
  t.regex(result.stderr, /^Run scripts\/build\/java-driver\.sh .* JDK/m);
});
