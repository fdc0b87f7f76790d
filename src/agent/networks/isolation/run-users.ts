/** Knows which Unix users act for which identity on the host's network (25.1). */
import { readFile, stat } from "node:fs/promises";
import type { Subjects } from "../../../core/interfaces/network-subjects.ts";
import type { NetworkIdentity } from "../../../core/model/network/network-policy.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { replaceFile } from "../../../util/files/replace-file.ts";
import type { UserClaim } from "./senders.ts";

export interface RunUsersOptions {
  /** Stores the further users of runs. */
  readonly usersFile: string;
  readonly sandbox: (runId: string) => string;
}

/** For one run. */
const MAX_FURTHER_USERS = 256;

/** Calls of the asynchronous methods must not overlap. */
export class RunUsers {
  readonly #options: RunUsersOptions;
  /** The uid of each run itself. Until its process has started, its sandbox may belong to another user. */
  readonly #own = new Map<string, { readonly uid: number; readonly isFinal: boolean }>();
  /** The uids of each run's nested containers and sessions. They last as long as the run, because a session can leave processes behind. */
  #further: ReadonlyMap<string, readonly number[]> | undefined;
  readonly #held = new Set<UserClaim>();
  /** Whether the runs that began unobserved, under an earlier agent process or without isolation, have been examined. */
  #hasAdopted = false;

  constructor(options: RunUsersOptions) {
    this.#options = options;
  }

  setOwn(runId: string, uid: number): void {
    this.#own.set(runId, { uid, isFinal: false });
  }

  /** Rejects with `exhausted`, or with a system error if the user cannot be stored. */
  async addFurther(runId: string, uid: number, subjects: Subjects): Promise<void> {
    const further = await this.#furtherUsers(subjects);
    const known = further.get(runId) ?? [];
    if (known.includes(uid)) return;
    if (known.length >= MAX_FURTHER_USERS) throw new MesarchError("exhausted", `this task has already had ${MAX_FURTHER_USERS} other users`);
    const changed = new Map(further).set(runId, [...known, uid]);
    // A power loss ends the processes, so the file need not survive one.
    await replaceFile(this.#options.usersFile, JSON.stringify([...changed]), { mode: 0o600 });
    this.#further = changed;
  }

  /** For a process of the agent that belongs to no run. */
  hold(uid: number, identity: NetworkIdentity): Disposable {
    const claim = { uid, identity };
    this.#held.add(claim);
    return { [Symbol.dispose]: () => void this.#held.delete(claim) };
  }

  /** Call it when the isolation ends. */
  forget(): void {
    this.#own.clear();
    this.#hasAdopted = false;
  }

  async claims(subjects: Subjects): Promise<UserClaim[]> {
    const living = new Set(subjects.living());
    await this.#readSandboxes(living, subjects);
    for (const runId of this.#own.keys()) if (subjects.get(runId)?.hasOwnNetwork !== false) this.#own.delete(runId);
    const uids = [...Array.from(this.#own, ([runId, { uid }]) => [runId, [uid]] as const), ...(await this.#furtherUsers(subjects))];
    const ofRuns = uids.flatMap(([runId, list]) => {
      const owner = living.has(runId) ? subjects.get(runId)?.policy.identity.owner : undefined;
      return list.map((uid) => ({ uid, identity: owner === undefined ? undefined : { owner, groups: [] } }));
    });
    return [...ofRuns, ...this.#held];
  }

  /** A sandbox belongs to the user of its task. */
  async #readSandboxes(living: ReadonlySet<string>, subjects: Subjects): Promise<void> {
    for (const runId of living) {
      const [subject, known] = [subjects.get(runId), this.#own.get(runId)];
      if (subject === undefined || subject.hasOwnNetwork) continue;
      const isUserFinal = subject.isRunning && known?.isFinal === true;
      const awaitsStart = !subject.isRunning && (this.#hasAdopted || known !== undefined);
      if (isUserFinal || awaitsStart) continue;
      const sandbox = await stat(this.#options.sandbox(runId)).catch(() => undefined);
      if (sandbox !== undefined && this.#own.get(runId) === known) this.#own.set(runId, { uid: sandbox.uid, isFinal: subject.isRunning });
    }
    this.#hasAdopted = true;
  }

  async #furtherUsers(subjects: Subjects): Promise<ReadonlyMap<string, readonly number[]>> {
    const all = this.#further ?? (await readUsers(this.#options.usersFile));
    return (this.#further = new Map(all.entries().filter(([runId]) => subjects.get(runId) !== undefined)));
  }
}

/** Only a power loss damages the file. */
async function readUsers(file: string): Promise<Map<string, readonly number[]>> {
  try {
    return new Map(JSON.parse(await readFile(file, "utf8")) as [string, number[]][]);
  } catch (error) {
    if (error instanceof SyntaxError || (error as NodeJS.ErrnoException).code === "ENOENT") return new Map();
    throw error;
  }
}
