/** The subcommands that `mesarch service` had up to release 0.4.0, and that now belong to other commands. They still work, but are hidden. */
import type { Command } from "commander";
import { nearest } from "../util/base/suggest.ts";
import { commands, type Define } from "./commands.ts";
import type { Io } from "./io.ts";

interface MovedCommand {
  /** The present name, without `mesarch`. */
  readonly name: string;
  /** Loads the function that also defines the command under its present name. */
  readonly load: () => Promise<Define>;
}

// Each further target of an import() would split the bundle into more files, which slows the start of every command.
const data = () => import("./commands/data.ts");
const route = () => import("./commands/route.ts");

/** The keys are the former names, below `mesarch service`. */
export const FORMER_NAMES: Readonly<Record<string, MovedCommand>> = {
  copies: { name: "data copies", load: async () => (await data()).defineCopies },
  backups: { name: "data backups", load: async () => (await data()).defineBackups },
  removed: { name: "data kept", load: async () => (await data()).defineKept },
  backup: { name: "data backup", load: async () => (await data()).defineBackup },
  move: { name: "data move", load: async () => (await data()).defineMove },
  recover: { name: "data restore copy", load: async () => (await data()).defineRestoreCopy },
  "restore-backup": { name: "data restore backup", load: async () => (await data()).defineRestoreBackup },
  "switch-back": { name: "data restore kept", load: async () => (await data()).defineRestoreKept },
  import: { name: "data restore directory", load: async () => (await data()).defineRestoreDirectory },
  wipe: { name: "data wipe", load: async () => (await data()).defineWipe },
  accept: { name: "data accept", load: async () => (await data()).defineAccept },
  purge: { name: "data purge", load: async () => (await data()).definePurge },
  routes: { name: "route list", load: async () => (await route()).defineRouteList },
  grant: { name: "route grant", load: async () => (await route()).defineGrants },
  acme: { name: "route acme", load: async () => (await route()).defineAcme },
  secret: { name: "secret", load: async () => (await import("./commands/secret.ts")).define },
  "accept-restore": { name: "snapshot accept", load: async () => (await import("./commands/snapshot.ts")).defineAccept },
};

/** Attaches only the former names that occur in `args`, so that the other subcommands start without their modules. */
export async function attachFormerNames(service: Command, args: readonly string[], io: Io): Promise<void> {
  for (const [former, { name, load }] of Object.entries(FORMER_NAMES)) {
    if (!args.includes(former)) continue;
    // A top-level command has its description in the list of commands. The others set their own.
    const command = service.command(former, { hidden: true }).description(commands.find((entry) => entry.name === name)?.summary ?? "");
    (await load())(command, io);
    command.addHelpText("after", `\nThe manual calls this command mesarch ${name}.`);
  }
}

/** Suggests a present name for an unknown subcommand of `parent` that resembles a former name more than any of the `known` ones. */
export function movedSuggestion(parent: string, word: string, known: readonly string[]): string | undefined {
  if (!/^mesarch (service|data|data restore|route|snapshot)$/.test(parent)) return undefined;
  const isService = parent === "mesarch service";
  const moved = Object.entries(FORMER_NAMES).filter(([, { name }]) => isService || name.startsWith(`${parent.split(" ")[1]} `));
  const near = nearest(word, [...known, ...moved.map(([former]) => former)]);
  const found = near === undefined || known.includes(near) ? undefined : FORMER_NAMES[near];
  return found && ` (did you mean mesarch ${found.name}?)`;
}
