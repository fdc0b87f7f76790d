/** Passes users' searches for failed requests to the ingresses, and collects the answers; see routing/failed-requests.ts. */
import { randomUUID } from "node:crypto";
import { MesarchError } from "../../../../sdk/index.ts";
import { type Findings, type InquiryPoll, MAX_QUESTIONS, type Question, type Search } from "../../../routing/failed-requests.ts";
import { POLL_MS } from "../../../routing/feed.ts";
import { type MachineAccess, notifyWatchers, until } from "../../machine-access.ts";
import type { State } from "../../machine/state.ts";
import { areIngressesKnown, liveIngresses } from "../routes/machine/ingresses.ts";
import { DEPARTED_MS, ingressKey, MAX_INGRESSES } from "../routes/machine/known-ingresses.ts";
import { RoutingState } from "../routes/machine/routing-state.ts";

/** An ingress that takes longer counts as silent. */
export const ANSWER_MS = 3_000;
export const MAX_OPEN_PER_CALLER = 32;

export interface IngressFindings extends Findings {
  readonly host: string;
}

export interface InquiryResult {
  readonly findings: readonly IngressFindings[];
  /** The hosts of the ingresses that did not answer. */
  readonly silent: readonly string[];
}

interface Inquiry extends Question {
  readonly caller: string;
  /** By `ingressKey`. */
  readonly answers: Map<string, IngressFindings>;
}

/** The open inquiries of one term. They are not stored. */
class Inquiries {
  /** The oldest first. */
  readonly byId = new Map<string, Inquiry>();
  /** They are apart from the machine's, so that an inquiry wakes no other long poll. */
  readonly watchers = new Set<() => void>();
}

/** Resolves when every ingress in contact has answered, or after `ANSWER_MS`. It checks no permissions. */
export async function inquire(machine: MachineAccess, caller: string, search: Search, signal: AbortSignal): Promise<InquiryResult> {
  const { byId, watchers } = machine.read((state) => state.of(Inquiries));
  if ([...byId.values()].filter((each) => each.caller === caller).length >= MAX_OPEN_PER_CALLER) {
    throw new MesarchError("exhausted", `you have ${MAX_OPEN_PER_CALLER} searches for failed requests in progress`, { remedy: "Wait for them." });
  }
  const [id, answers] = [randomUUID(), new Map<string, IngressFindings>()];
  byId.set(id, { id, search, caller, answers });
  try {
    notifyWatchers({ ...machine, watchers });
    const isComplete = (state: State): boolean => areIngressesKnown(state) && liveIngresses(state).every((each) => answers.has(ingressKey(each)));
    await until({ ...machine, watchers }, isComplete, ANSWER_MS, signal);
  } finally {
    byId.delete(id);
  }
  const silent = machine.read(expectedIngresses).flatMap((key) => (answers.has(key) ? [] : [key.split(" ")[0]!]));
  return { findings: [...answers.values()], silent: [...new Set(silent)].sort() };
}

/** Takes an ingress's answers, and waits for at most `POLL_MS` until there is a question that it has not answered. */
export async function pollInquiries(machine: MachineAccess, poll: InquiryPoll, signal: AbortSignal): Promise<Question[]> {
  const { byId, watchers } = machine.read((state) => state.of(Inquiries));
  const key = ingressKey(poll);
  const isOpen = (inquiry: Inquiry | undefined): inquiry is Inquiry => inquiry?.answers.has(key) === false && inquiry.answers.size < MAX_INGRESSES;
  for (const { questionId, ...findings } of poll.answers) {
    const inquiry = byId.get(questionId);
    if (isOpen(inquiry)) inquiry.answers.set(key, { ...findings, host: poll.host });
  }
  if (poll.answers.length > 0) notifyWatchers({ ...machine, watchers });
  await until({ ...machine, watchers }, () => byId.values().some(isOpen), POLL_MS, signal);
  return Array.from(byId.values().filter(isOpen).take(MAX_QUESTIONS), ({ id, search }) => ({ id, search }));
}

/** HAProxy outlives its daemon, so an ingress that has left recently may still fail requests. */
function expectedIngresses(state: State): string[] {
  const known = [...state.of(RoutingState).known.byKey];
  return known.flatMap(([key, { leftAt = Infinity }]) => (state.now < leftAt + DEPARTED_MS ? [key] : []));
}
