/** The volume sets that the agents have listed in this term (21.7). None of this is stored. */
import type { ListedSet, ListedVolume } from "../../../../../core/model/set-inventory.ts";
import { MultiMap } from "../../indexes.ts";

export interface FoundSet extends ListedSet {
  readonly token: string;
  readonly agentId: string;
  readonly address: string;
}

export interface FoundVolume extends ListedVolume {
  readonly agentId: string;
}

/** An agent that has not listed its sets. */
export interface Question {
  /** The requests for the current page that were sent while the agent was in contact. */
  attempts: number;
  from?: string | undefined;
  /** The masters have reported that it is unreachable, and not gone. */
  isUnreachable?: true;
  /** Its answer has named an instance that this term does not know yet, or too many tasks that are about to create a set. */
  isIncomplete?: boolean;
  /** The entry for `Inventory.creating`, from the first page. A set that is created later may belong on a page that was already sent. */
  creating?: ReadonlySet<string>;
}

/** An agent that is in contact may hang, as on a stalled disk. */
const MAX_AWAITED_ATTEMPTS = 4;

export class Inventory {
  /** Identifies the requests. Undefined while no inventory is needed. */
  id: string | undefined;
  /** By agent id. */
  readonly questions = new Map<string, Question>();
  readonly listed = new Set<string>();
  /** By agent id: the services with a task from before the restore that has yet to create its set. For all others, the agent's list is final. */
  readonly creating = new Map<string, ReadonlySet<string>>();
  /** The agents that have not contacted the current leader, so that no request can reach them. */
  readonly unconfirmed = new Set<string>();
  readonly gone = new Set<string>();
  /** The ids of the services with a writer that is not verified. */
  readonly waiting = new Set<string>();
  /** By agent id, also for agents that are no longer registered. */
  readonly hosts = new Map<string, string>();
  /** The tokens of the recorded volumes that were listed without a set. */
  readonly plainVolumes = new Set<string>();
  /** By lineage and token: the sets that no verified record accounts for. Nothing changes them until they are sorted. */
  readonly #found = new Map<string, Map<string, FoundSet>>();
  /** By the name of a set: its lineages. */
  readonly #lineages = new Map<string, Set<string>>();
  /** The volumes from before the restore that no record had when they were listed. */
  readonly #volumesByAgent = new Map<string, readonly FoundVolume[]>();
  readonly #volumesByService = new MultiMap<string, FoundVolume>();

  /** Forgets all answers. */
  begin(id: string): void {
    this.id = id;
    this.listed.clear();
    this.creating.clear();
    this.plainVolumes.clear();
    this.#found.clear();
  }

  /** Whether the agent has listed all sets of this service. */
  hasListed(agentId: string, serviceId: string): boolean {
    return this.listed.has(agentId) || this.creating.get(agentId)?.has(serviceId) === false;
  }

  /** Whether the service needs an answer of this agent, and can expect one. */
  awaits(agentId: string, serviceId: string): boolean {
    return this.id !== undefined && !this.hasListed(agentId, serviceId) && !this.isUnresponsive(agentId);
  }

  isUnresponsive(agentId: string): boolean {
    return (this.questions.get(agentId)?.attempts ?? 0) > MAX_AWAITED_ATTEMPTS;
  }

  add(set: FoundSet): void {
    const { lineage } = set.state;
    if (set.name !== undefined) this.#lineages.set(set.name, (this.#lineages.get(set.name) ?? new Set<string>()).add(lineage));
    this.#found.set(lineage, (this.#found.get(lineage) ?? new Map<string, FoundSet>()).set(set.token, set));
  }

  /** Leaves out the sets on agents that have since been declared gone. */
  setsOf(lineage: string): FoundSet[] {
    return [...(this.#found.get(lineage)?.values() ?? [])].filter(({ agentId }) => !this.gone.has(agentId));
  }

  setsNamed(name: string): FoundSet[] {
    return [...(this.#lineages.get(name) ?? [])].flatMap((lineage) => this.setsOf(lineage));
  }

  /** Returns the agent's previous list. */
  replaceVolumes(agentId: string, volumes: readonly FoundVolume[]): readonly FoundVolume[] {
    const previous = this.#volumesByAgent.get(agentId) ?? [];
    for (const volume of previous) this.#volumesByService.delete(volume.serviceId, volume);
    for (const volume of volumes) this.#volumesByService.add(volume.serviceId, volume);
    if (volumes.length > 0) this.#volumesByAgent.set(agentId, volumes);
    else this.#volumesByAgent.delete(agentId);
    return previous;
  }

  hasVolumesOn(agentId: string): boolean {
    return this.#volumesByAgent.has(agentId) && !this.gone.has(agentId);
  }

  volumesOf(serviceId: string): FoundVolume[] {
    return [...this.#volumesByService.get(serviceId)].filter(({ agentId }) => !this.gone.has(agentId));
  }

  forget(lineage: string, token: string): void {
    const sets = this.#found.get(lineage);
    if (sets?.delete(token) === true && sets.size === 0) this.#found.delete(lineage);
  }
}
