/**
 * A second service, whose data is in a directory of its host: what its user does, and where that data really is (I90).
 *
 * A quarter of the stories have this service. It is updated, renamed, rolled back, removed, drained and released. It starts only on the
 * host of its directory, and never twice there (I90). A restore of etcd undoes the releases since its backup.
 */
import { remove, rollback } from "../../../../../../src/frameworks/services/machine/commands/commands.ts";
import { releaseHome } from "../../../../../../src/frameworks/services/machine/commands/release-home.ts";
import { serviceProblems } from "../../../../../../src/frameworks/services/problems.ts";
import { TaskState } from "../../../../../../src/sdk/index.ts";
import type { ScriptedAgent, SimulatedTask } from "../../../../kit/scripted-agent.ts";
import { Violation, type World } from "./world.ts";

const NAMES = ["/files/db", "/files/store"];
const CONTAINER = { type: "MESOS", volumes: [{ containerPath: "data", hostPath: "/srv/data", mode: "RW" }] };

export class Directory {
  /** The host on which an instance has last started. */
  host: ScriptedAgent | undefined;
  /** The user lets the next instance start on any host. */
  isReleased = false;
  readonly #world: World;
  readonly #started = new Set<SimulatedTask>();
  /** A restore of etcd undoes the releases since its backup. */
  readonly #restoredHosts = new Set<ScriptedAgent | undefined>();
  /** The id in the user's file. */
  #id = NAMES[0]!;
  #release = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** A restore of etcd can bring back the service's former name. */
  get view() {
    return [this.#id, ...NAMES].map((id) => this.#world.service(id)).find(Boolean);
  }

  get isRenamed(): boolean {
    return this.#id !== NAMES[0];
  }

  apply(): void {
    const app = { id: this.#id, cmd: "serve", cpus: 0.1, mem: 32, env: { RELEASE: String(this.#release) }, container: CONTAINER };
    this.#world.apply({ id: "/files", apps: [app] }, { isAdmin: true, force: true, prune: true, hasDataDefaults: true });
  }

  update(): void {
    this.#release++;
    this.apply();
  }

  /** It is refused while the former service exists, and the file keeps the new name. */
  rename(): void {
    this.#id = NAMES[1]!;
    this.apply();
  }

  rollBack(): void {
    if (this.view !== undefined) this.#world.command((state) => rollback(state, this.view.id, undefined, { force: true }));
  }

  remove(): void {
    if (this.view !== undefined) this.#world.command((state) => remove(state, this.view.id, { force: true }));
  }

  /** As the manual asks, it first switches off a host that is out of contact. */
  release(): void {
    const { id, hostPaths: [home] = [] } = this.view ?? {};
    if (home === undefined) return;
    const agent = this.#world.agentOn(home.agentId);
    if (!agent.isReachable) this.#world.switchOff(agent);
    this.#world.command((state) => {
      releaseHome(state, id, { index: 0, agentId: agent.id });
      this.isReleased = true;
    });
  }

  /** After the faults have ended. It gives up the data only if the status advises that, and the host is lost. */
  followAdvice(): void {
    const { view } = this;
    if (view === undefined) return this.apply();
    const isAdvised = serviceProblems(view, this.#world.now).some(({ commands }) => commands.join().includes("mesarch data release"));
    if (isAdvised && this.#world.lost.has(this.#world.agentOn(view.hostPaths[0].agentId))) this.release();
  }

  /** Call it with a backup of etcd, and its result with the restore. */
  backUp(): () => void {
    const { host, isReleased } = this;
    return () => {
      this.#restoredHosts.add(host);
      this.isReleased ||= isReleased;
    };
  }

  check(): void {
    const running = NAMES.flatMap((id) => this.#world.liveTasks(id)).filter(({ status }) => status.state === TaskState.TASK_RUNNING);
    for (const task of running.filter((each) => !this.#started.has(each))) {
      this.#started.add(task);
      if (task.agent !== (this.host ?? task.agent)) {
        if (!this.isReleased && !this.#restoredHosts.has(task.agent)) throw new Violation("I90", "an instance starts without its directory");
        this.#world.mark(this.isReleased ? "a start after the release of a directory" : "a return to the directory in the backup of etcd");
      } else if (task.env["MARATHON_APP_ID"] !== NAMES[0]) this.#world.mark("a renamed service on its directory");
      if (running.some((other) => other !== task && other.agent === task.agent && this.#world.service(other.env["MARATHON_APP_ID"]) !== undefined))
        throw new Violation("I90", "two instances write to one directory");
      this.host = task.agent;
      this.isReleased = false;
    }
  }
}
