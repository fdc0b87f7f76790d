/** Reads the configuration of the master and the agent on this host. */
import { constants, existsSync } from "node:fs";
import { access } from "node:fs/promises";
import { type AgentConfig, agentOptions, checkAgent } from "../config/agent-options.ts";
import { compile, ConfigError } from "../config/compile.ts";
import { type Declarations, path, type Values } from "../config/declare.ts";
import { readConfigFile } from "../config/file.ts";
import { checkMaster, type MasterConfig, masterOptions } from "../config/master-options.ts";
import { readOptionFiles } from "../config/option-files.ts";
import { failure, type Finding, ok, skipped } from "./finding.ts";

const DEFAULT_FILES = { master: "/etc/mesarch/master.yaml", agent: "/etc/mesarch/agent.yaml" };

export const localOptions = {
  masterConfig: path({ doc: `Configuration file of this host's master; default: ${DEFAULT_FILES.master}, if it exists and no file is given` }),
  agentConfig: path({ doc: `Configuration file of this host's agent; default: ${DEFAULT_FILES.agent}, if it exists and no file is given` }),
};

export interface LocalDaemons {
  readonly master: MasterConfig | undefined;
  readonly agent: AgentConfig | undefined;
  /** The daemons that have a configuration file here, even if it is invalid or this user may not read it. */
  readonly configured: Readonly<Record<"master" | "agent", boolean>>;
  readonly findings: readonly Finding[];
}

export async function readLocalDaemons({ masterConfig, agentConfig }: Values<typeof localOptions>): Promise<LocalDaemons> {
  const findings: Finding[] = [];
  const orDefault = (given: string | undefined, file: string): string | undefined =>
    (masterConfig ?? agentConfig) === undefined && existsSync(file) ? file : given;

  async function read<D extends Declarations>(
    file: string | undefined,
    options: D,
    check: (values: Values<D>) => readonly string[],
  ): Promise<Values<D> | undefined> {
    if (file === undefined) return undefined;
    if (await isDenied(file)) {
      findings.push(skipped("config", `this user may not read ${file}, so the checks of that daemon are left out`, "Run this command as root."));
      return undefined;
    }
    try {
      const sources = { file: await readConfigFile(file) };
      const { values } = compile(options, { ...sources, fromFiles: await readOptionFiles(options, sources) }, check);
      findings.push(ok("config", `${file} is valid`));
      return values;
    } catch (error) {
      const problem = error instanceof ConfigError ? `${file}: ${error.problems.join("; ")}` : (error as Error).message;
      findings.push(failure("config", problem, "Correct the file, or run this command as a user who may read it."));
      return undefined;
    }
  }

  const [masterFile, agentFile] = [orDefault(masterConfig, DEFAULT_FILES.master), orDefault(agentConfig, DEFAULT_FILES.agent)];
  return {
    master: await read(masterFile, masterOptions, checkMaster),
    agent: await read(agentFile, agentOptions, checkAgent),
    configured: { master: masterFile !== undefined, agent: agentFile !== undefined },
    findings,
  };
}

function isDenied(file: string): Promise<boolean> {
  return access(file, constants.R_OK).then(
    () => false,
    ({ code }: NodeJS.ErrnoException) => code === "EACCES",
  );
}
