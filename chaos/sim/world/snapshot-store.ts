/** The volume sets of one host, in memory. Their live files are those of a `MemoryVolumes`. They outlive agents and reboots. */
import type { SetKey, SnapshotStore, StoredSet } from "../../../src/core/interfaces/snapshot-store.ts";
import type { SetState, SnapshotId } from "../../../src/core/model/volumes/copy-tasks.ts";
import type { VolumeSpec } from "../../../src/core/model/volumes/volume-spec.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import type { MemoryVolumes, StoredVolume } from "../../twins/memory-volumes.ts";

/** For each volume of a set, the contents of its files by name. */
export type Contents = readonly ReadonlyMap<string, string>[];

export interface MemorySet<State> {
  readonly key: SetKey;
  readonly volumes: readonly StoredVolume[];
  readonly snapshots: Map<SnapshotId, Contents>;
  state: State;
  hasLiveFiles: boolean;
}

/** What `send` yields, as JSON. For each volume it has the files that differ from the parent. A deleted file has no content. */
interface Difference {
  readonly parent?: SnapshotId | undefined;
  readonly changes: [name: string, content: string | null][][];
}

export type StoreCall = "create" | "dissolve" | "saveState" | "takeSnapshot" | "deleteSnapshot" | "restore" | "deleteLiveFiles" | "send" | "receive";

const CHUNKS = 3;
const TOTAL_BYTES = 1024 ** 3;
export const FREE_BYTES = TOTAL_BYTES / 2;

export class MemorySnapshots<State extends SetState = SetState> {
  /** If set, the host cannot keep snapshots. */
  obstacle: string | undefined;
  /** As after a failed write: no snapshot can be taken while a task may be using the set. */
  isReadOnly: boolean = false;
  /** At 0, no set can be created and no snapshot can be added. */
  freeBytes: number = FREE_BYTES;
  /** Called after each call that has taken effect. For `send`, that is before the first chunk. */
  onCall: (call: StoreCall, set: MemorySet<State>, id?: SnapshotId) => void = () => {};
  readonly #volumes: MemoryVolumes;
  #sets: MemorySet<State>[] = [];

  constructor(volumes: MemoryVolumes) {
    this.#volumes = volumes;
  }

  /** A set ends when one of its volumes is destroyed. */
  get sets(): readonly MemorySet<State>[] {
    this.#sets = this.#sets.filter(({ volumes }) => volumes.every(({ spec, files }) => this.#volumes.find(spec)?.files === files));
    return this.#sets;
  }

  setOf({ role, id }: SetKey): MemorySet<State> | undefined {
    return this.sets.find(({ volumes }) => volumes.some(({ spec }) => spec.role === role && spec.id === id));
  }

  /** The store for one agent process. `before` is awaited before each change and each chunk. It may delay them, reject, or never settle. */
  open(before: (call: StoreCall, key?: SetKey) => Promise<void> | void = () => {}): SnapshotStore<State> {
    const change = async (call: StoreCall, key: SetKey, id: SnapshotId | undefined, apply: (set: MemorySet<State>) => void): Promise<void> => {
      await before(call, key);
      const set = this.#require(key);
      apply(set);
      this.onCall(call, set, id);
    };
    return {
      obstacle: async () => this.obstacle,
      list: () => this.sets.map(viewOf),
      find: (volume) => {
        const set = this.setOf(volume);
        return set && viewOf(set);
      },
      hasFiles: async (volumes) => volumes.some((spec) => (this.#volumes.find(spec)?.files.size ?? 0) > 0),
      create: async (volumes, state, signal) => {
        await before("create");
        signal.throwIfAborted();
        if (this.setOf(volumes[0]!) === undefined) this.onCall("create", await this.#create(volumes, state));
      },
      dissolve: async (key, signal) => {
        await before("dissolve");
        signal.throwIfAborted();
        const set = this.setOf(key);
        this.#sets = this.#sets.filter((each) => each !== set);
        if (set !== undefined) this.onCall("dissolve", set);
      },
      saveState: (key, state) => change("saveState", key, undefined, (set) => (set.state = copyOfJson(state))),
      takeSnapshot: async (key, id, isIdle = false) => {
        if (this.isReadOnly && !isIdle) throw new MesarchError("unavailable", "its file system became read-only");
        await change("takeSnapshot", key, id, (set) => this.#add(set, id, liveFilesOf(set)));
      },
      deleteSnapshot: (key, id) => change("deleteSnapshot", key, id, (set) => set.snapshots.delete(id)),
      restore: (key, id) => change("restore", key, id, (set) => replaceLiveFiles(set, snapshotOf(set, id))),
      deleteLiveFiles: (key) => change("deleteLiveFiles", key, undefined, (set) => replaceLiveFiles(set, undefined)),
      send: (key, id, parent, signal) => this.#send(key, id, parent, signal, before),
      receive: async (key, id, stream, signal) => {
        const chunks: Uint8Array[] = [];
        for await (const chunk of stream) {
          signal.throwIfAborted();
          chunks.push(chunk);
        }
        await change("receive", key, id, (set) => {
          signal.throwIfAborted();
          this.#add(set, id, applyDifference(set, Buffer.concat(chunks).toString()));
        });
      },
      space: async () => ({ freeBytes: this.freeBytes, totalBytes: TOTAL_BYTES }),
      directoriesOf: (key, id) => this.#require(key).volumes.map(({ spec }) => `/snapshots/${key.id}/${id}/${spec.id}`),
    };
  }

  async #create(specs: readonly VolumeSpec[], state: State): Promise<MemorySet<State>> {
    if (this.obstacle !== undefined) throw new MesarchError("refused", this.obstacle);
    this.#requireRoom();
    for (const spec of specs) await this.#volumes.create(spec);
    const volumes = specs.map((spec) => this.#volumes.find(spec)!);
    const hasLiveFiles = state.role === "writer";
    if (!hasLiveFiles && volumes.some(({ files }) => files.size > 0)) throw new MesarchError("refused", "the volumes of a new copy are not empty");
    const set = { key: { role: specs[0]!.role, id: specs[0]!.id }, volumes, snapshots: new Map(), state: copyOfJson(state), hasLiveFiles };
    this.#sets.push(set);
    return set;
  }

  async *#send(
    key: SetKey,
    id: SnapshotId,
    parent: SnapshotId | undefined,
    signal: AbortSignal,
    before: (call: StoreCall, key?: SetKey) => Promise<void> | void,
  ): AsyncIterable<Uint8Array> {
    const set = this.#require(key);
    const earlier = parent === undefined ? [] : snapshotOf(set, parent);
    const changes = snapshotOf(set, id).map((files, i) => changesOf(earlier[i] ?? new Map(), files));
    const bytes = Buffer.from(JSON.stringify({ parent, changes } satisfies Difference));
    this.onCall("send", set, id);
    const size = Math.ceil(bytes.length / CHUNKS);
    for (let at = 0; at < bytes.length; at += size) {
      await before("send", key);
      signal.throwIfAborted();
      yield bytes.subarray(at, at + size);
    }
  }

  #add(set: MemorySet<State>, id: SnapshotId, contents: Contents): void {
    if (set.snapshots.has(id)) return;
    this.#requireRoom();
    set.snapshots.set(id, contents);
  }

  #requireRoom(): void {
    if (this.freeBytes <= 0) throw new MesarchError("exhausted", "no space left on the device");
  }

  #require(key: SetKey): MemorySet<State> {
    const set = this.setOf(key);
    if (set === undefined) throw new MesarchError("not_found", `volume ${key.id} is in no set`);
    return set;
  }
}

function viewOf<State>({ key, state, snapshots, hasLiveFiles }: MemorySet<State>): StoredSet<State> {
  return { key, state, snapshots: [...snapshots.keys()], hasLiveFiles };
}

function copyOfJson<T>(value: T): T {
  return JSON.parse(JSON.stringify(value)) as T;
}

function snapshotOf(set: MemorySet<unknown>, id: SnapshotId): Contents {
  const contents = set.snapshots.get(id);
  if (contents === undefined) throw new MesarchError("not_found", `volume ${set.key.id} has no snapshot ${id}`);
  return contents;
}

function liveFilesOf(set: MemorySet<unknown>): Contents {
  if (!set.hasLiveFiles) throw new MesarchError("not_found", `volume ${set.key.id} has no live files`);
  return set.volumes.map(({ files }) => new Map(files));
}

function replaceLiveFiles(set: MemorySet<unknown>, contents: Contents | undefined): void {
  set.hasLiveFiles = contents !== undefined;
  for (const [i, { files }] of set.volumes.entries()) {
    files.clear();
    for (const [name, content] of contents?.[i] ?? []) files.set(name, content);
  }
}

function changesOf(earlier: ReadonlyMap<string, string>, later: ReadonlyMap<string, string>): Difference["changes"][number] {
  const deleted = [...earlier.keys()].filter((name) => !later.has(name)).map((name): [string, null] => [name, null]);
  return [...deleted, ...[...later].filter(([name, content]) => earlier.get(name) !== content)];
}

function applyDifference(set: MemorySet<unknown>, text: string): Contents {
  let difference: Difference;
  try {
    difference = JSON.parse(text) as Difference;
  } catch (cause) {
    throw new MesarchError("unavailable", "the stream of a snapshot ended early", { cause });
  }
  const earlier = difference.parent === undefined ? [] : snapshotOf(set, difference.parent);
  return difference.changes.map((changes, i) => {
    const files = new Map(earlier[i]);
    for (const [name, content] of changes) {
      if (content === null) files.delete(name);
      else files.set(name, content);
    }
    return files;
  });
}
