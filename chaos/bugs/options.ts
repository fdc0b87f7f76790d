/** The command line of `npm run bugs`, and the bugs that it selects. */
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { whole } from "../sim/usage.ts";
import type { KnownBug } from "./known-bug.ts";
import { LISTS } from "./lists.ts";
import { bugsForCommit, sampleOfBugs } from "./rotation.ts";

const DEFAULT_STORIES = 6_000;

export const USAGE = `usage: npm run bugs -- [[--only] TEXT] [--list NAME] [OPTION...]
Plants each known bug in a copy of the source, and expects its seeds, stories, real run or test to find it.

  --only TEXT     the bugs with TEXT in their names, or those that break the invariant TEXT
  --list NAME     the bugs of one list: ${Object.keys(LISTS).join(", ")}
  --commit HASH   the few bugs of the list "seeds" that CI runs for this commit
  --sample N      N bugs of the list "seeds" instead, which the hash selects
  --allow-none    succeed if no bug is selected
  --names         print each selected bug's list and name, and plant none
  --jobs N        how many processes simulate seeds (default: one for each core)
  --stories N     within how many stories a bug must be found (default ${DEFAULT_STORIES})
  --seed-base N   the seed of the first story (default 1)

Exit code 0: every bug was found. 1: one was missed, or its search failed. 2: usage.`;

export interface Hunt {
  readonly help: boolean;
  readonly only: string;
  readonly list: string | undefined;
  readonly commit: string | undefined;
  readonly sample: number | undefined;
  readonly allowsNone: boolean;
  readonly printsNames: boolean;
  readonly jobs: number;
  readonly stories: number;
  readonly firstStory: number;
}

/** Throws an error that names the invalid argument. */
export function parseHunt(args: readonly string[]): Hunt {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      only: { type: "string" },
      list: { type: "string" },
      commit: { type: "string" },
      sample: { type: "string" },
      "allow-none": { type: "boolean", default: false },
      names: { type: "boolean", default: false },
      jobs: { type: "string", default: String(availableParallelism()) },
      stories: { type: "string", default: String(DEFAULT_STORIES) },
      "seed-base": { type: "string", default: "1" },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  const { list, commit } = values;
  const [only = "", extra] = values.only === undefined ? positionals : [values.only, ...positionals];
  if (extra !== undefined) throw new Error(`unexpected argument "${extra}": put quotes around a text with spaces`);
  if (list !== undefined && !Object.hasOwn(LISTS, list)) throw new Error(`--list ${list}: one of ${Object.keys(LISTS).join(", ")} is needed`);
  if (commit !== undefined && !/^[\da-f]+$/.test(commit)) throw new Error(`--commit ${commit}: a hexadecimal commit hash is needed`);
  return {
    help: values.help,
    only,
    list,
    commit,
    sample: values.sample === undefined ? undefined : whole("sample", values.sample, 1),
    allowsNone: values["allow-none"],
    printsNames: values.names,
    jobs: whole("jobs", values.jobs, 1),
    stories: whole("stories", values.stories, 1),
    firstStory: whole("seed-base", values["seed-base"], 0),
  };
}

export function selectBugs(hunt: Hunt): (KnownBug & { readonly list: string })[] {
  const drawn = drawnBugs(hunt)?.map(({ name }) => name);
  return Object.entries(LISTS)
    .flatMap(([list, bugs]) => bugs.map((bug) => ({ ...bug, list })))
    .filter(({ list }) => hunt.list === undefined || list === hunt.list)
    .filter(({ list, name }) => drawn === undefined || (list === "seeds" && drawn.includes(name)))
    .filter(({ name, breaks }) => name.includes(hunt.only) || breaks.includes(hunt.only));
}

function drawnBugs({ commit, sample }: Hunt): readonly { readonly name: string }[] | undefined {
  if (sample !== undefined) return sampleOfBugs(commit ?? "0", sample);
  return commit === undefined ? undefined : bugsForCommit(commit);
}
