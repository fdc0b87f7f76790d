/**
 * The user of a story. It knows only what the commands show, and its statements that a host is off are true.
 *
 * It runs every `data` command, renames, removes, restores and rolls back the service, applies it again with or without its kept volumes,
 * and follows the advice of the status.
 */
import { isVerified } from "../../../../../../src/frameworks/services/machine/volumes/copies/sets.ts";
import { cancelRestore, requestBackup, restoreBackup } from "../../../../../../src/frameworks/services/features/backups/machine/backup-commands.ts";
import { applyEmpty } from "../../../../../../src/frameworks/services/features/backups/machine/first-starts.ts";
import { apply } from "../../../../../../src/frameworks/services/machine/commands/apply.ts";
import * as commands from "../../../../../../src/frameworks/services/machine/commands/commands.ts";
import { purgeCopy } from "../../../../../../src/frameworks/services/machine/commands/copy-commands.ts";
import * as volumeCommands from "../../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { putSecret } from "../../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { serviceProblems } from "../../../../../../src/frameworks/services/problems.ts";
import { MesarchError } from "../../../../../../src/sdk/index.ts";
import { definitions } from "../../../definitions.ts";
import { completed } from "../../../driver.ts";
import { VOLUME } from "../copies/copy-cluster.ts";
import { guest } from "../copies/guest-cluster.ts";
import { HOURLY, Violation, type World } from "./world.ts";

export interface Setup {
  readonly recoversAutomatically: boolean;
  readonly hasBackups: boolean;
  readonly hasSecondIndex?: boolean;
  /** The operator has set `--volume-retention`. */
  readonly hasRetention?: boolean;
}

const BACKUP = { repository: "s3:https://s3.example/bucket", secrets: { password: "key", accessKeyId: "key", secretAccessKey: "key" } };
const APPLY = { owner: { principal: "" }, isAdmin: true, force: true, hasDataDefaults: true };
const pick = <T>(items: readonly T[], choice: number): T | undefined => items[choice % items.length];

export class User {
  readonly #world: World;
  readonly #setup: Setup;
  /** A set keeps the last five snapshots that were replaced. */
  #rewindsLeft = 3;
  #isRenamed = false;

  constructor(world: World, setup: Setup) {
    this.#world = world;
    this.#setup = setup;
  }

  define(copies: 0 | 1 = 1): void {
    if (this.#setup.hasBackups) this.#world.command((state) => putSecret(state, "", "key", Buffer.from("key")));
    if (copies === 1 && this.#world.areCopiesOff) for (const id of idsOf(this.#world.recorded)) this.#world.requested.delete(id);
    this.#world.areCopiesOff = copies === 0;
    this.#world.apply(this.#file(copies), { isAdmin: true, force: true });
  }

  /** Applies what a Compose file becomes when its service is renamed: the old service only holds the volume, and the new one is its guest. */
  rename(): void {
    if (this.#world.service()?.desired !== 1) return;
    this.#isRenamed = true;
    this.define(this.#world.areCopiesOff ? 0 : 1);
  }

  #file(copies: 0 | 1): object {
    const web = { id: "web", cmd: "serve", cpus: 1, mem: 512, ...VOLUME, ...this.#fields(copies) };
    if (!this.#isRenamed || this.#world.indexes.length > 1) return web;
    return { id: "/", apps: [{ ...web, cmd: "idle" }, guest("store", { dependencies: ["/web"] })] };
  }

  #fields(copies: 0 | 1): object {
    const { recoversAutomatically, hasBackups } = this.#setup;
    const lease = recoversAutomatically && copies === 1 && { onHostLoss: "recover", leaseSeconds: 20 };
    return {
      instances: this.#world.indexes.length,
      durability: { copies, everySeconds: 10, keep: { hourly: HOURLY, daily: 1 }, ...lease, ...(hasBackups && { backup: BACKUP }) },
    };
  }

  /** The time of the latest removal of the whole service, if its volumes are kept. */
  get removal(): string | undefined {
    const removals = this.#world.machine.queries.removals("/web").filter(({ setAside }) => setAside === undefined);
    return removals
      .map(({ version }) => version)
      .sort()
      .at(-1);
  }

  /** Applies the file of a removed service again, which must continue with the volumes of its latest removal. */
  applyRemoved(): void {
    const [world, version] = [this.#world, this.removal];
    if (version === undefined || (world.service()?.status ?? "removing") !== "removing") return;
    const kept = this.#kept(version);
    const document = definitions(this.#file(world.areCopiesOff ? 0 : 1));
    this.#bringBack(version, (state) => {
      completed(apply(state, document, { ...APPLY, usesKeptVolumes: () => true }));
      const { volumes } = state.services.get("/web");
      if (kept.some(({ index, token }) => volumes.get(index)?.token !== token))
        throw new Violation("I65", "the service is applied without its kept volumes");
    });
  }

  /** `apply --start-empty` for a removed service. Its kept volumes must stay. */
  applyEmpty(): void {
    if (this.#world.service() !== undefined) return;
    this.#change((state) => applyEmpty(state, definitions(this.#file(this.#world.areCopiesOff ? 0 : 1)), APPLY), [], true);
  }

  /** Returns to one of the stored versions. That is never a request to switch the copies off, but it may switch them on. */
  rollBack(choice: number): void {
    const world = this.#world;
    const version = world.service() && pick(world.machine.queries.versions("/web"), choice);
    if (version === undefined) return;
    const asksForCopy = world.machine.queries.definition("/web", version)!.app.durability?.copies === 1;
    world.command((state) => commands.rollback(state, "/web", version, { force: true }));
    // A refusal or a crash of the framework can leave the copies off.
    if (!world.areCopiesOff || !asksForCopy || !world.wantsCopy) return;
    for (const id of idsOf(world.recorded)) world.requested.delete(id);
    world.areCopiesOff = false;
  }

  /** The framework answers no request until it knows the state of its tasks. A refusal is a right answer. */
  attempt(act: () => unknown): void {
    if (!this.#world.machine.isReconciled) return;
    try {
      act();
    } catch (error) {
      if (!(error instanceof MesarchError)) throw error;
      this.#world.mark(/etcd was restored/.test(error.message) ? "a command held back by the inventory" : "another refusal");
    }
  }

  get #view() {
    return this.#world.service()?.copies?.find(({ index }) => index === this.#world.index);
  }

  get #volume() {
    return this.#world.service() && this.#world.machine.queries.volumes("/web").find(({ index }) => index === this.#world.index);
  }

  move(to?: string): void {
    this.#world.move({ index: this.#world.index, to });
  }

  /** It makes the statement only after it has switched the host off. */
  recover(): void {
    const view = this.#view;
    if (view === undefined || view.hostState === "up") return;
    this.#switchOff([view.host]);
    this.#world.recover({ index: this.#world.index, isHostOff: true });
  }

  rewind(choice: number): void {
    const snapshot = this.#view && pick(this.#world.view(this.#world.index).snapshots!, choice);
    if (snapshot !== undefined && this.#rewindsLeft-- > 0) this.#world.recover({ index: this.#world.index, from: snapshot.id });
  }

  stage(): void {
    this.#world.recover({ index: this.#world.index, as: "/staging" });
  }

  wipe(keeps: boolean): void {
    const world = this.#world;
    const volume = this.#volume;
    if (volume === undefined) return;
    const ids = idsOf(world.recorded);
    this.#change((state) => volumeCommands.wipe(state, "/web", volume.persistenceId, { keeps }), keeps ? [] : ids);
  }

  /** With `force`, it first switches off a host that is out of contact. */
  switchBack(version: string | undefined, force: boolean): void {
    if (version === undefined) return;
    this.#world.index = this.#kept(version)[0]?.index ?? 0;
    const view = this.#view;
    if (force && view !== undefined && view.hostState !== "up") this.#switchOff([view.host]);
    const [kept] = this.#kept(version);
    this.#change((state) => volumeCommands.switchVolumes(state, "/web", version, { force }));
    this.#world.stateLoss(kept?.set?.lineage);
  }

  purge(version: string | undefined): void {
    if (version !== undefined) this.#change((state) => volumeCommands.purge(state, "/web", version), this.#kept(version).flatMap(idsOf), true);
  }

  purgeCopy(host: string | undefined): void {
    const copy = this.#world.recorded?.set?.copies.find((each) => each.host === host);
    if (copy !== undefined) this.#change((state) => purgeCopy(state, "/web", this.#world.index, host!), idsOf(copy));
  }

  /** The volumes expire only with a retention. */
  remove(): void {
    if (this.#world.service() === undefined) return;
    const ids = this.#world.machine.command(this.#world.now, (state) => [...state.services.get("/web")!.volumes.values()].flatMap(idsOf));
    if (this.#world.service("/store") !== undefined) this.#world.command((state) => commands.remove(state, "/store", { force: true }));
    this.#change((state) => commands.remove(state, "/web", { force: true }), this.#setup.hasRetention === true ? ids : [], true);
  }

  restoreRemoved(version: string | undefined): void {
    if (version !== undefined) this.#bringBack(version, (state) => volumeCommands.restore(state, "/web", version, {}));
  }

  #bringBack(version: string, run): void {
    const kept = this.#kept(version);
    const isEarly = this.#world.machine.command(this.#world.now, (state) => kept.some((each) => each.set && !isVerified(state, each)));
    this.#change(run, [], true);
    this.#world.hasRestoredEarly ||= isEarly;
    for (const id of kept.flatMap(idsOf)) this.#world.requested.delete(id);
    for (const { set } of kept) if (set?.replacedBy !== undefined) this.#world.stateLoss(set.lineage);
  }

  importFiles(): void {
    const volume = this.#volume;
    if (volume !== undefined) this.#world.command((state) => volumeCommands.beginImport(state, "/web", volume.persistenceId));
  }

  backUp(): void {
    this.#world.command((state) => requestBackup(state, "/web", this.#world.index));
  }

  restoreBackup(): void {
    if (this.#world.backedUp !== undefined) this.#change((state) => restoreBackup(state, "/web", this.#world.index, "latest", {}));
  }

  /** A script for release 0.5.0 makes no statement about silent hosts. */
  acceptWithoutStatement(): void {
    if (this.#view?.doubt !== undefined) this.#accept(false, true);
  }

  /** The times of the kept volumes, as `data kept` lists them. */
  get versions(): string[] {
    return this.#world.machine.queries.removals("/web").map(({ version }) => version);
  }

  /** Each sentence of `status` and `service status` that has a command. */
  get advice(): string[] {
    const view = this.#world.service();
    if (view === undefined) return [];
    const problems = serviceProblems(view, this.#world.now).flatMap(({ cause, remedy, commands }) => [cause, `${remedy} ${commands[0] ?? ""}`]);
    const texts = [...view.waiting.map(({ message }) => message), ...(view.notices ?? []).map(({ message }) => message), ...problems];
    return [...new Set(texts.flatMap((text) => text.split(/\. (?=[A-Z])/)))].filter((text) =>
      /mesarch (data (accept|restore [^d]|wipe|purge)|agent gone agent\d)/.test(text),
    );
  }

  /** Does what the sentence says, and no more. */
  follow(sentence: string | undefined): void {
    const gone = this.#world.agentOn(/mesarch agent gone (agent\d)/.exec(sentence ?? "")?.[1]);
    if (this.#world.lost.has(gone)) return this.#world.declareGone(gone);
    const [, command, rest = ""] = /mesarch data (accept|restore \w+|wipe|purge) \/web(.*)/.exec(sentence ?? "") ?? [];
    if (command === undefined) return;
    const world = this.#world;
    world.index = Number(/(?:^|--index) (\d)\b/.exec(rest)?.[1] ?? world.index);
    const isHostOff = rest.includes("--host-is-off");
    const named = /switch (.*?) off/.exec(sentence!)?.[1]?.match(/agent\d/g) ?? [];
    if (isHostOff) this.#switchOff(named.length > 0 ? named : world.agents.flatMap(({ id, isReachable }) => (isReachable ? [] : [id])));
    world.mark(`the advice to run data ${command}`);
    if (command === "accept") return this.#accept(isHostOff, sentence!.includes("without any later writes"));
    if (command === "restore copy") return void world.recover({ index: world.index, isHostOff });
    if (command === "restore kept") return this.switchBack(/\S+Z/.exec(rest)![0], false);
    if (command === "restore backup") return this.#change((state) => cancelRestore(state, "/web", this.#world.index, {}));
    if (command === "purge" && rest.includes("--copy")) return this.purgeCopy(/--copy (\S+)/.exec(rest)![1]);
    if (command === "purge") return this.#purgeDiverged();
    if (command !== "wipe") return;
    const ids = idsOf(world.recorded);
    this.#change((state) => volumeCommands.wipe(state, "/web", ids[0]!, { keeps: rest.includes("--keep") }));
  }

  #accept(isHostOff: boolean, namesLoss: boolean): void {
    this.#world.noteAcceptance(this.#world.service()?.notices ?? []);
    const lineage = this.#world.recorded?.set?.lineage;
    const accept = (state) => {
      const accepted = volumeCommands.accept(state, "/web", this.#world.index, { isHostOff });
      if (namesLoss) this.#world.stateLoss(lineage);
      return accepted;
    };
    this.#change(accept);
  }

  /** The advice names writes that a recovery has left behind, so it must not lead to the newest ones. */
  #purgeDiverged(): void {
    const world = this.#world;
    if (this.versions.length !== 1) return;
    const [kept] = this.#kept(this.versions[0]!);
    const lineage = kept?.set?.lineage ?? "";
    const [named, others] = [true, false].map((isNamed) => world.volumes.filter(({ id }) => idsOf(kept).includes(id) === isNamed));
    const latest = world.latest.get(lineage) ?? 0;
    const isNewest = world.has(named!, latest) && !world.has(others!, latest) && !world.hasStatedLoss(lineage);
    this.purge(this.versions[0]);
    if (isNewest) throw new Violation("I72", "the advice has purged the newest data");
  }

  #switchOff(hosts: readonly string[]): void {
    for (const host of hosts) this.#world.switchOff(this.#world.agentOn(host));
  }

  #kept(version: string) {
    return this.#world.machine.command(this.#world.now, (state) => [...state.volumes.removals.get(`removed/web@${version}`)!.volumes.values()]);
  }

  /** Runs a command that may give the index other data, or destroy these volumes. It has effect even if its reply is lost. */
  #change(run, destroyed: readonly string[] = [], isForAll: boolean = false): void {
    this.#world.command((state) => {
      completed(run(state));
      this.#world.noteChoice(isForAll);
      for (const id of destroyed) this.#world.requested.add(id);
    });
  }
}

/** The id of the volume, and those of its copies. */
function idsOf(volume): string[] {
  return volume === undefined ? [] : [volume, ...(volume.set?.copies ?? [])].map(({ token }) => `${token}-0`);
}
