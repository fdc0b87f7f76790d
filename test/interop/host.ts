/** The host's prerequisites for each interoperability test. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { missingUnless } from "../support/prerequisites.ts";

/** scripts/interop installs the clients here. */
const tools = join(import.meta.dirname, "../../.tools");

/** Whether a command succeeds. */
function succeeds(program: string, ...args: readonly string[]): boolean {
  return spawnSync(program, args, { stdio: "ignore", env: { ...process.env, ...Python.env } }).status === 0;
}

/** Returns both outputs of a command, or an empty string if its program is missing. */
function outputOf(program: string, ...args: readonly string[]): string {
  return spawnSync(program, args, { encoding: "utf8" }).output?.join("") ?? "";
}

/** Returns the reason for a skip, if there is one. Each key of `needs` is the remedy for one prerequisite. */
export function missingPrerequisites(client: string, needs: Readonly<Record<string, boolean>>): string | undefined {
  const missing = Object.keys(needs).filter((need) => needs[need] === false);
  return missingUnless(missing.length === 0, `${client}; to include it: ${missing.join("; ")}`);
}

/** Debian's Python, with its own packages and those in .tools. */
export class Python {
  static readonly program = "/usr/bin/python3";
  static readonly version = outputOf(Python.program, "--version");
  static readonly env = { PYTHONPATH: [join(tools, "clients/python"), join(tools, "usr/lib/python3/dist-packages")].join(":") };
  static readonly executor = Python.command(join(import.meta.dirname, "frameworks/executor.py"));

  /** Returns a shell command line. */
  static command(args: string): string {
    return `PYTHONPATH=${Python.env.PYTHONPATH} exec ${Python.program} ${args}`;
  }

  static has(module: string): boolean {
    return succeeds(Python.program, "-c", `import ${module}`);
  }
}

export class OtelCollector {
  static readonly program = join(tools, "otelcol/otelcol");
  static readonly isBuilt = existsSync(OtelCollector.program);
}

export class Jaeger {
  static readonly program = join(tools, "jaeger/jaeger");
  static readonly isBuilt = existsSync(Jaeger.program);
}

export class Java {
  static readonly isInstalled = succeeds("java", "-version");
  static readonly #settings = outputOf("java", "-XshowSettings:properties", "-version");
  static readonly version = /java\.specification\.version = (.+)/.exec(Java.#settings)?.[1] ?? "";
  static readonly home = /java\.home = (.+)/.exec(Java.#settings)?.[1];
  static readonly hasClients = existsSync(join(tools, "clients/java/.made-from"));
  /** Runs a source file. */
  static readonly command = ["java", "-cp", join(tools, "clients/java/*")];
}

export class Go {
  static readonly framework = join(tools, "clients/go/framework");
  static readonly isBuilt = existsSync(Go.framework);
}
