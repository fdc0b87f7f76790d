/** Reads the registry credentials of `--docker-config`. Errors never quote its content. */
import { existsSync } from "node:fs";
import { ConfigError } from "../config/compile.ts";
import { type DockerConfig, checkDockerConfig } from "../../agent/images/docker-config.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { loadJsonOption, optionPath } from "./json-option.ts";

/** Rejects with `ConfigError`. */
export async function readDockerConfig(given: string): Promise<DockerConfig> {
  const { text, warnings } = await loadJsonOption("docker-config", given, checkDockerConfig, { isSecret: true });
  return { text, warnings: warnings.map((warning) => `docker-config: ${given.startsWith("{") ? "" : `${optionPath(given)}: `}${warning}`) };
}

/**
 * Returns a function that reads the credentials again for each pull, and falls back to the last usable version.
 * Rejects with `ConfigError` if the file is invalid now. A missing file is only a warning: `docker login` may write it later.
 */
export async function givenDockerConfig(given: string, log: Pick<Logger, "warn">): Promise<() => Promise<string>> {
  let last: string | undefined;
  let logged: readonly string[] = [];
  const warn = (warnings: readonly string[]): void => {
    for (const warning of warnings) if (!logged.includes(warning)) log.warn(warning);
    logged = warnings;
  };
  const read = async (): Promise<string> => {
    try {
      const { text, warnings } = await readDockerConfig(given);
      warn(warnings);
      return (last = text);
    } catch (error) {
      if (last === undefined || !(error instanceof ConfigError)) throw error;
      warn([`the registry credentials changed and cannot be used, so the previous version stays in effect: ${error.problems.join("; ")}`]);
      return last;
    }
  };
  if (given.startsWith("{") || existsSync(optionPath(given))) await read();
  else warn([`docker-config: ${optionPath(given)} cannot be read, so images are pulled without its credentials until it exists`]);
  return read;
}
