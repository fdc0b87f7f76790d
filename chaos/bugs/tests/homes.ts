/** A known mistake for each rule about host paths. */
import type { TestBug } from "../known-bug.ts";

const testFile = "test/frameworks/services/machine/homes/*.test.ts";

function bug(name: string, title: string, file: string, find: string, replace: string): TestBug {
  return { name, testFile, title, file: `src/frameworks/services/machine/${file}`, find, replace, breaks: ["I90"] };
}

export const homeBugs: readonly TestBug[] = [
  bug("a writer starts on any host", "logs stays", "tasks/launches.ts", ", ...onHome(state, instance)", ""),
  bug("a removal forgets the host", "database stays", "changes/catalog.ts", "inheritHomes(state, service);", ""),
  bug("two databases use one directory", "several instances", "rules/unset-policy.ts", "isVolume !== false", "false"),
  bug("a database starts empty elsewhere", "waits for a host that is gone", "tasks/required-homes.ts", "(waitsForHome(service) || ", "("),
  bug("a writer of logs waits", "leaves a host that is gone", "rules/unset-policy.ts", "isVolume === true && ", ""),
  bug("several instances from Marathon wait", "leaves a host that is gone", "rules/unset-policy.ts", "return isSingle(app) && ", "return "),
  bug("the policy is ignored", "leaves a host that is gone", "rules/homes.ts", 'if (policy === "replace") return false;', ""),
  bug("a file's host path is no data", "without a policy in its file", "changes/data-defaults.ts", "file !== undefined || hasWaited", "hasWaited"),
  bug("a takeover forgets the default policy", "without a policy in its file", "older-records.ts", "...policy, ", ""),
  bug("an instance waits for its logs", "logs, caches", "rules/homes.ts", "withoutDisposable(paths, app)", "paths"),
  bug("a release has no effect", "waits for a host that is gone", "commands/release-home.ts", ", isReleased: true", ""),
  bug("a directory stays behind in silence", "leaves a host that is gone", "instances/home-records.ts", "all.length === 0", "true"),
  bug("a safe drain stops a database", "keeps its task", "placement/drain-capacity.ts", "this.waitsForHome && ", "false && "),
  bug("an update stops a database that cannot restart", "keeps its task", "converge/converge.ts", "member.isLaunched && ", "false && "),
  bug("a database stops for a version that does not fit", "keeps serving", "converge/converge.ts", "!awaitsRoom(state, member.instance)", "true"),
  bug("a database starts beside one that was given up", "changed or removed", "placement/home-rules.ts", "instance.homeWait?.notBefore ?? 0", "0"),
  bug("a network share counts as local", "network shares", "instances/home-records.ts", "reported ?? ", ""),
  bug("a writer moves for a better spread", "better spread", "placement/rebalance-rules.ts", "if (hasHome(service)) return true;", ""),
  bug("an update waits for its own port", "fixed port", "converge/home-waits.ts", "service.inPlaceVersion = runVersion;", ""),
  bug("nothing gives way to a database", "has grown", "room/lacks.ts", "noteLacksAtHome(state, offer);", ""),
  bug("another owner takes a database's room", "take the room", "placement/room-rule.ts", "isOwnRoom === true || ", ""),
  bug("an update leaves its full host", "update has stopped waits", "tasks/full-homes.ts", "!isUpdating && ", ""),
  bug("a release step runs on another host", "release steps", "tasks/task-requests.ts", "homeOfCommands(state, service)", "undefined"),
  bug("a suspended service of 0.6.0 loses its host", "from 0.6.0", "load.ts", "adoptHomes(state, service);", ""),
  bug("a database is recovered without its directory", "its copy", "volumes/copies/leases.ts", "if (waitsForHome(service))", "if (false)"),
];
