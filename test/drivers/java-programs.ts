/** Builds the Java driver and the example programs beside this file, and runs them. */
import { execFile, spawn, spawnSync, type ChildProcessWithoutNullStreams } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { chmod, copyFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import test, { type ExecutionContext } from "ava";
import { Collector } from "../support/collector.ts";
import { LineClient } from "./duties/client.ts";
import { missingUnless } from "../support/prerequisites.ts";

const run = promisify(execFile);
const ROOT = join(import.meta.dirname, "../..");
const JARS = {
  current: ["mesos-1.11.0.jar", "protobuf-java-3.5.0.jar"],
  old: ["mesos-1.0.0.jar", "protobuf-java-2.6.1.jar"],
  oldest: ["mesos-0.22.1.jar", "protobuf-java-2.6.1.jar"],
};
const FETCHED = [...new Set(Object.values(JARS).flat())].map((name) => join(ROOT, ".tools/mesos-jars", name));
const DRIVER = "mesarch-mesos-driver.jar";
/** MESARCH_TEST_JAVA names another runtime for the programs, such as that of Java 8. */
const JAVA = process.env["MESARCH_TEST_JAVA"] ?? "java";

export interface JavaOptions {
  readonly env?: Readonly<Record<string, string>>;
  /** The Mesos jar on the class path. Default: current. */
  readonly mesos?: keyof typeof JARS;
  readonly jvmFlags?: readonly string[];
  /** The driver is not on the class path. */
  readonly omitsDriver?: boolean;
}

export class JavaProgram extends LineClient {
  readonly log = new Collector<string>();
  readonly child: ChildProcessWithoutNullStreams;

  constructor(args: readonly string[], env: JavaOptions["env"]) {
    super();
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("MESARCH_"));
    this.child = spawn(JAVA, ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", ...args], { env: { ...Object.fromEntries(inherited), ...env } });
    createInterface(this.child.stdout).on("line", this.lines.add);
    createInterface(this.child.stderr).on("line", this.log.add);
  }

  send(command: string): void {
    this.child.stdin.write(`${command}\n`);
  }
}

export class JavaPrograms implements AsyncDisposable {
  /** scripts/test fetches the jars where it can. */
  static readonly missing =
    missingUnless(spawnSync("javac", ["--release", "8", "-version"]).status === 0, "a JDK") ??
    missingUnless(
      FETCHED.every((jar) => existsSync(jar)),
      "the Mesos jars, which Maven fetches",
    );

  /** Holds the jars and classes. Tasks of any user can read it. */
  readonly directory: string;

  private constructor(directory: string) {
    this.directory = directory;
  }

  static async build(): Promise<JavaPrograms> {
    await run(join(ROOT, "scripts/build/java-driver.sh"));
    const programs = new JavaPrograms(await mkdtemp(join(tmpdir(), "mesarch-java-")));
    await chmod(programs.directory, 0o755);
    for (const jar of [...FETCHED, join(ROOT, "drivers/java/target", DRIVER)]) await copyFile(jar, join(programs.directory, basename(jar)));
    const folder = join(import.meta.dirname, "java");
    const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
    const sources = names.filter((name) => name.endsWith(".java")).map((name) => join(folder, name));
    await run("javac", ["-J-XX:TieredStopAtLevel=1", "--release", "8", "-cp", programs.#classPath("current"), "-d", programs.directory, ...sources]);
    return programs;
  }

  get driverJar(): string {
    return join(this.directory, DRIVER);
  }

  /** The program ends with the test. Its output is shown if the test fails. */
  start(t: ExecutionContext, name: string, args: readonly string[], options: JavaOptions = {}): JavaProgram {
    const { env, mesos = "current", jvmFlags = [], omitsDriver } = options;
    const program = new JavaProgram([...jvmFlags, "-cp", this.#classPath(mesos, omitsDriver), `example.${name}`, ...args], env);
    t.teardown(() => {
      if (!t.passed) console.error([`--- ${name}`, ...program.lines.items, ...program.log.items].join("\n"));
      program.child.kill("SIGKILL");
    });
    return program;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.directory, { recursive: true, force: true });
  }

  #classPath(mesos: keyof typeof JARS, omitsDriver = false): string {
    return [...(omitsDriver ? [] : [DRIVER]), ...JARS[mesos], "."].map((name) => join(this.directory, name)).join(":");
  }
}

/** Builds the programs before the tests of a file, if this host can, and removes them afterwards. */
export function usePrograms(): () => JavaPrograms {
  let programs: JavaPrograms | undefined;
  test.before(async () => {
    if (!JavaPrograms.missing) programs = await JavaPrograms.build();
  });
  test.after.always(() => programs?.[Symbol.asyncDispose]());
  return () => programs!;
}
