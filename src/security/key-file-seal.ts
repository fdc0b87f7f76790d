/** Encrypts the secrets of tasks with a key derived from the --authority-key file. */
import { createHash, createSecretKey, hkdfSync, type KeyObject } from "node:crypto";
import type { TaskSeal } from "../core/interfaces/task-seal.ts";
import { type StoreEntryRecord, type TaskRecord, TaskSecrets } from "../wire/gen/mesarch/v1/registry.ts";
import { Credential, type Secret, type TaskInfo } from "../wire/gen/mesos/v1/mesos.ts";
import { hasSecrets } from "../core/model/access/secrets.ts";
import { mapFields } from "../core/model/map-fields.ts";
import { decrypted, encrypted, deriveKey } from "./sealed.ts";
import { encodeDefinition, withDefinition, withoutDefinition } from "./task-definition.ts";

/** The salt is fixed, not per cluster, because all masters need the same key before they have read the registry. */
const SALT = Buffer.from("secrets of tasks");

/** Part of the seal's id, so that a master that decrypts fewer fields than this version is treated as having a different key. */
const FORMAT = "2";

type Change = (secret: Secret) => Secret;
type Sealed = Pick<TaskRecord, "info" | "sealedSecrets">;

export class KeyFileSeal implements TaskSeal {
  readonly id: string;
  /** With a key in a buffer, a cipher takes four times as long to create. */
  readonly #key: KeyObject;
  readonly #previousKey: KeyObject | undefined;
  /** A cache, because a task is stored again on every state change. An empty entry means that the task has no secrets. */
  readonly #cache = new WeakMap<TaskInfo, Sealed>();

  private constructor(key: Buffer, previousKey: Buffer | undefined) {
    this.#previousKey = previousKey && createSecretKey(previousKey);
    this.#key = createSecretKey(key);
    this.id = createHash("sha256").update(key).update(FORMAT).digest("hex").slice(0, 16);
  }

  /** `keyFile` is the contents of the key file. The one that it replaced is used only to decrypt entries of stores and confidential tasks. */
  static async of(keyFile: string, previousKeyFile?: string): Promise<KeyFileSeal> {
    const previousKey = previousKeyFile === undefined ? undefined : await deriveKey(previousKeyFile, SALT);
    return new KeyFileSeal(await deriveKey(keyFile, SALT), previousKey);
  }

  get hasPreviousKey(): boolean {
    return this.#previousKey !== undefined;
  }

  /** Derives a key for another purpose. A second derivation from the key file would slow down the master's start. */
  keyFor(purpose: string): Uint8Array {
    return new Uint8Array(hkdfSync("sha256", this.#key, "", purpose, 32));
  }

  sealed(record: TaskRecord): TaskRecord {
    const { info, sealedSecrets, sealedDefinition } = record;
    if (info === undefined || sealedSecrets !== undefined || sealedDefinition !== undefined) return record;
    if (record.confidential === true) {
      return { ...withoutDefinition(record), sealedDefinition: encrypted(encodeDefinition(record), this.#key), needsEncryption: undefined };
    }
    let sealed = this.#cache.get(info);
    if (sealed === undefined) this.#cache.set(info, (sealed = this.#seal(info)));
    return sealed.info === undefined ? record : { ...record, ...sealed };
  }

  opened(record: TaskRecord): TaskRecord {
    if (record.sealedDefinition !== undefined) return this.#openDefinition(record, record.sealedDefinition);
    if (record.sealedSecrets === undefined) return record;
    const bytes = decrypted(record.sealedSecrets, this.#key);
    if (bytes === undefined) return record;
    const secrets = TaskSecrets.decode(Uint8Array.from(bytes)).secrets.values();
    const next: Change = (empty) => secrets.next().value ?? empty;
    return { ...record, info: withCredentials(withSecrets(record.info!, next), next), sealedSecrets: undefined };
  }

  sealedEntry(record: StoreEntryRecord): StoreEntryRecord {
    if (!record.secret || record.sealedValue !== undefined) return record;
    return { ...record, value: new Uint8Array(), sealedValue: encrypted(record.value, this.#key) };
  }

  openedEntry(record: StoreEntryRecord): StoreEntryRecord {
    if (record.sealedValue === undefined) return record;
    const opened = this.#decryptWithEitherKey(record.sealedValue);
    return opened === undefined ? record : { ...record, ...opened, value: new Uint8Array(opened.value), sealedValue: undefined };
  }

  #openDefinition(record: TaskRecord, sealed: Uint8Array): TaskRecord {
    const opened = this.#decryptWithEitherKey(sealed);
    if (opened === undefined) return record;
    const needsEncryption = opened.needsEncryption || undefined;
    // An older master that rewrites the row seals the empty secret of its placeholder command.
    return { ...withDefinition(record, opened.value), sealedDefinition: undefined, sealedSecrets: undefined, needsEncryption };
  }

  #decryptWithEitherKey(sealed: Uint8Array): { value: Uint8Array; needsEncryption: boolean } | undefined {
    const current = decrypted(sealed, this.#key);
    const value = current ?? (this.#previousKey && decrypted(sealed, this.#previousKey));
    return value && { value, needsEncryption: current === undefined };
  }

  #seal(whole: TaskInfo): Sealed {
    // Fast path: most tasks have no secrets.
    if (!hasSecrets(whole)) return {};
    const secrets: Secret[] = [];
    const take: Change = (secret) => {
      secrets.push(secret);
      return {};
    };
    const info = withCredentials(withSecrets(whole, take), take);
    return { info, sealedSecrets: encrypted(TaskSecrets.encode({ secrets }).finish(), this.#key) };
  }
}

/** Maps the secrets in environment variables, volumes and image credentials. */
function withSecrets(info: TaskInfo, change: Change): TaskInfo {
  return mapFields(info, (name, value) => (name === "secret" || name === "config" ? change(value as Secret) : value));
}

/** Maps the legacy Mesos image credentials, which are not `Secret`s. They are stored last, because older rows were sealed without them. */
function withCredentials(info: TaskInfo, change: Change): TaskInfo {
  const changed = (credential: Credential): Credential =>
    Credential.decode(change({ value: { data: Credential.encode(credential).finish() } }).value?.data ?? new Uint8Array());
  return mapFields(info, (name, value) => (name === "credential" ? changed(value as Credential) : value));
}
