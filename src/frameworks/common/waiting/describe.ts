/** Puts the result of a trial into words: how many agents each cause excludes, and what would help. */
import { THOUSANDTHS } from "../../../core/model/resources/scalars.ts";
import type { User } from "../../../sdk/index.ts";
import type { Obstacle } from "./demand.ts";
import { type Cause, CAUSE_CODES, type Explanation } from "./explanation.ts";
import type { Shortfall } from "./trial.ts";

/** The obstacles of one cause, taken together. */
interface Facts extends Pick<Obstacle, "quota" | "isAboutSiblings"> {
  readonly subject: string;
  /** The subject as a resource, such as "memory". */
  readonly noun: string;
  readonly needed: string;
  /** The most that any of the agents has. Undefined if the caller may not see the role that this depends on. */
  readonly available: string | undefined;
  readonly examples: string;
  /** How to refer to the agent that has `available`. */
  readonly largest: string;
  /** The field or key with which the user requests the resource. */
  readonly setting: string;
}

/** Replaces the names of resources in a remedy, for users who request them under other names. */
export type Settings = Readonly<Record<string, string>>;

/** For a task that waits although the trial has placed it. */
export const LAUNCH_PENDING = "an agent has room for it, and its launch is pending";

const MAX_CAUSES = 10;
const CAUSES_IN_MESSAGE = 3;
const MAX_EXAMPLES = 3;
const MAX_TEXT_LENGTH = 120;
const NOUNS: Readonly<Record<string, string>> = { cpus: "CPUs", mem: "memory", disk: "disk space", gpus: "GPUs" };
const SETTINGS: Settings = { mem: "mem, which is in MiB", disk: "disk, which is in MiB" };
const ANY_PORT = "use port 0, which takes any free port";

const TEXTS: Readonly<Record<Cause["code"], (facts: Facts) => [message: string, remedy: string]>> = {
  quota_limit: ({ subject, noun, needed, available, quota }) => [
    available === undefined
      ? `a quota limits the ${noun} of its role`
      : `the quota of role ${quota!.role} limits ${noun} to ${amountText(subject, quota!.limit)}: needs ${needed}, with ${available} left`,
    "Request less, stop other tasks of the role, or have an operator raise the limit with mesarch quota set.",
  ],
  quota_guarantees: ({ noun }) => [
    `the quota guarantees of other roles hold back the free ${noun}`,
    "Add an agent, or have an operator change the guarantees with mesarch quota set.",
  ],
  port_held_by_old_instance: ({ subject }) => [
    `its own old instance holds port ${subject}`,
    `To update without downtime, ${ANY_PORT}, and publish it under routes.`,
  ],
  port_held_by_sibling: ({ subject }) => [
    `another of its instances holds port ${subject}`,
    `Run at most one instance per agent, or ${ANY_PORT}, and publish it under routes.`,
  ],
  port_in_use: ({ subject }) => [`another task or a reservation holds port ${subject}`, `Choose another port, or ${ANY_PORT}.`],
  in_use: ({ noun, needed, available }) => [
    `not enough free ${noun}: needs ${needed}${available === undefined ? "" : `, with at most ${available} free`}`,
    "Request less, stop other tasks, or add an agent.",
  ],
  revocable: ({ noun, needed, available }) => [
    `not enough revocable ${noun}: needs ${needed}${available === undefined ? "" : `, with at most ${available} free`}`,
    "Request ordinary resources, or give agents more with their option --revocable-resources.",
  ],
  reserved: ({ noun, needed, available }) => [
    `too much is reserved: needs ${needed} ${noun}${available === undefined ? "" : `, and may use at most ${available} on one agent`}`,
    "Request less, use another role, or change the reservations; see mesarch reserve list.",
  ],
  port_not_offered: ({ subject, examples }) => [
    `port ${subject} is outside the range that agents offer: ${examples}`,
    `Choose a port in that range, or ${ANY_PORT}. To serve clients on port ${subject}, give a service routes, such as routes: [{ ${routeFor(subject)} }].`,
  ],
  too_small: ({ noun, needed, available, largest, setting }) => [
    `not enough ${noun}: needs ${needed}${available === undefined ? "" : `; ${largest} has ${available}`}`,
    `Lower ${setting}, or add a larger agent.`,
  ],
  placement: ({ subject, examples }) => [`cannot run on ${examples}: ${subject}`, ""],
  constraint: ({ subject, examples, isAboutSiblings }) =>
    isAboutSiblings === true
      ? [`the constraint ${subject} allows no further instance`, "Run fewer instances, relax the constraint, or add an agent."]
      : [`the constraint ${subject} is not met: agents have ${examples}`, "Correct the constraint, or start an agent with matching --attributes."],
  maintenance: ({ examples }) => [
    `a maintenance window or a drain excludes ${examples}`,
    "Wait for its end, or add an agent; see mesarch maintenance status.",
  ],
  deactivated: ({ examples }) => [`an operator has deactivated ${examples}`, "Resume launches there with mesarch agent activate."],
  disconnected: ({ subject, examples }) =>
    subject === "disk"
      ? [`the disk of the work directory has failed on ${examples}`, "See mesarch status, and docs/recover/failed-disks.md."]
      : [`the masters have no connection to ${examples}`, "Check the host and its agent; see mesarch agent list."],
  no_agents: () => ["the cluster has no agents", "Add a host with mesarch join, or start mesarch agent."],
};

/** Leaves out the names and figures of the roles that this user may not see. */
export async function describeFor(user: User, shortfall: Shortfall, settings?: Settings): Promise<Explanation> {
  const roles = [...new Set(shortfall.obstacles.map(({ quota }) => quota?.role ?? shortfall.role))];
  // An explanation must not fail the request that it is added to.
  const decisions = (await user.mayViewRoles?.(roles).catch(() => undefined)) ?? [];
  return describe(shortfall, (role) => role === "*" || decisions[roles.indexOf(role)] === true, settings);
}

export function describe(
  { role, obstacles, isPartial, isPinned }: Shortfall,
  mayView: (role: string) => boolean = () => true,
  settings: Settings = SETTINGS,
): Explanation {
  const keyOf = ({ code, subject, quota, isAboutSiblings }: Obstacle): string => `${code} ${subject} ${quota?.role} ${isAboutSiblings}`;
  const groups: Obstacle[][] = obstacles.length === 0 ? [[]] : [...Map.groupBy(obstacles, keyOf).values()];
  const largest = isPinned ? "that agent" : `the largest ${groups.length === 1 ? "agent" : "of these agents"}`;
  const causes = groups
    .map((group) => causeOf(group, largest, mayView(group[0]?.quota?.role ?? role), settings))
    .sort((a, b) => CAUSE_CODES.indexOf(a.code) - CAUSE_CODES.indexOf(b.code) || b.agents - a.agents)
    .slice(0, MAX_CAUSES);
  const main = causes.slice(0, CAUSES_IN_MESSAGE);
  const total = `${isPartial ? "the first " : ""}${obstacles.length} agents`;
  const counted = main.map(({ message, agents }) => (obstacles.length <= 1 ? message : `${message} (${agents} of ${total})`));
  // An agent that a constraint excludes on purpose needs no remedy, so only the closest miss has its remedy shown.
  return { message: counted.join("; "), remedy: causes[0]!.remedy, causes };
}

function causeOf(group: readonly Obstacle[], largest: string, showsAmounts: boolean, settings: Settings): Cause {
  const { code = "no_agents", subject = "", needed = 0, quota, isAboutSiblings } = group[0] ?? {};
  const examples = [...new Set(group.map(({ example = "" }) => example.slice(0, MAX_TEXT_LENGTH)))].sort();
  const most = Math.max(0, ...group.map(({ available = 0 }) => available));
  const [message, remedy] = TEXTS[code]({
    subject: code === "constraint" ? subject.slice(0, MAX_TEXT_LENGTH) : subject,
    noun: NOUNS[subject] ?? subject,
    needed: amountText(subject, needed, Math.ceil),
    available: showsAmounts ? amountText(subject, most) : undefined,
    examples: examples.slice(0, MAX_EXAMPLES).join(", ") + (examples.length > MAX_EXAMPLES ? ", …" : ""),
    largest,
    setting: settings[subject] ?? subject,
    quota,
    isAboutSiblings,
  });
  return { code, agents: group.length, message, remedy };
}

/** Needed amounts are rounded up and available ones down, so that the two never look equal. */
export function amountText(name: string, thousandths: number, round: (value: number) => number = Math.floor): string {
  const amount = thousandths / THOUSANDTHS;
  if (name !== "mem" && name !== "disk") return String(amount);
  return amount < 1024 ? `${amount} MiB` : `${round((amount * 10) / 1024) / 10} GiB`;
}

function routeFor(port: string): string {
  if (port === "443") return "host: NAME, tls: auto";
  return port === "80" ? "host: NAME" : `publicPort: ${port}`;
}
