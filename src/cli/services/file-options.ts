/** The options that determine how `mesarch service apply` and `convert` read their files. */
import type { Command } from "commander";

export interface FileFlags {
  readonly var?: readonly string[];
  readonly envFile?: readonly string[];
  readonly profile?: readonly string[];
  readonly projectName?: string;
  readonly publish?: boolean;
  readonly differences?: boolean;
  /** Only for `apply`. */
  readonly overwrite?: readonly string[];
  /** Only for `apply`. */
  readonly requireEdits?: boolean;
  /** These three are only for `apply`. */
  readonly prune?: boolean;
  readonly startEmpty?: boolean;
  readonly fromBackup?: unknown;
}

export function withFileOptions(command: Command): Command {
  const collect = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value];
  return command
    .option("--var <name=value>", "value for ${NAME} in a Compose file, or for ${var.NAME} in definitions; may be repeated", collect)
    .option("--env-file <file>", "file with such values, as lines of NAME=VALUE; may be repeated; default for Compose: .env", collect)
    .option("--publish", "Compose: publish the services' ports through the ingress")
    .option("--differences", "Compose: name all differences from Docker, also those that an earlier apply has named")
    .option("--profile <name>", "Compose: include the services of this profile; may be repeated", collect)
    .option("-p, --project-name <name>", "Compose: the services' group; default: the file's name key, or its directory");
}
