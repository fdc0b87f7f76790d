/**
 * The stored data of every release opens whole, and the command lines of the latest release still work. Each release has a folder
 * with the data directory of its `mesarch dev`. From e87e5cc9 on, the archive also has a snapshot.
 *
 * The archive of 9c060cda also has the folder `uploaded-images` of a second cluster of that release, to which `service apply` had
 * uploaded an image with two layers. volume-backups.test.ts opens that release's restic repository.
 */
import { execFile } from "node:child_process";
import { hash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import test, { type ExecutionContext } from "ava";
import { EtcdCluster } from "../../src/cli/dev/etcd-cluster.ts";
import { IMAGE_BLOBS_PATH } from "../../src/core/model/images/uploaded-images.ts";
import { NEWEST_FORMAT } from "../../src/core/registry/formats.ts";
import { ApiClient, OperatorClient } from "../../src/sdk/index.ts";
import { Btrfs } from "../support/hosts/btrfs.ts";
import { runCliInProcess, runCliWithEnv } from "../support/cli-in-process.ts";
import { eventually } from "../support/time/eventually.ts";
import { ProcessCluster } from "../support/clusters/process-cluster.ts";
import { WAIT_TIMEOUT_MS } from "../support/time/timeouts.ts";
import { startServices } from "../support/clusters/web-service.ts";
import { Reopened } from "./reopened.ts";
import { Root } from "../support/prerequisites.ts";

type Row = Readonly<Record<string, any>>;

/** What the stored cluster knew, by id. */
interface Expected {
  /** The framework that the program takes up again. */
  readonly kept: string;
  /** Their states. */
  readonly tasks: Readonly<Record<string, string>>;
  /** Their names. */
  readonly frameworks: Readonly<Record<string, string>>;
  /** Whether they are in service. */
  readonly agents: Readonly<Record<string, boolean>>;
  /** Why leaders changed, the latest first. */
  readonly causes: readonly string[];
  /** The results of commands and of the services' routes. Releases without the built-in frameworks have none. */
  readonly held?: Readonly<Record<string, unknown>>;
  /** The rows of `service images`, if the archive has uploaded images. */
  readonly images?: readonly Row[];
  /** Whether the archive has volumes in Btrfs images. */
  readonly hasBtrfs?: boolean;
}

/** The release whose manual program.ts and commands.txt follow. */
const LATEST = "50e8ae73";
const folders = readdirSync(import.meta.dirname, { withFileTypes: true }).filter((entry) => entry.isDirectory());
/** The cluster of the release whose tests are running. */
let current: Reopened | undefined;
let closing: Promise<void> | undefined;

function closeCurrent(): Promise<void> | undefined {
  if (current !== undefined) closing = current[Symbol.asyncDispose]();
  current = undefined;
  return closing;
}

test.afterEach.always(async (t) => {
  if (!t.passed && current !== undefined) console.error(`--- ${t.title}\n${await current.story()}`);
});
test.after.always("the end of the last cluster", closeCurrent);

for (const { name } of folders) {
  const file = (path: string): string => join(import.meta.dirname, name, path);
  const { held, images, hasBtrfs, ...expected } = JSON.parse(readFileSync(file("expected.json"), "utf8")) as Expected;
  const open = async (): Promise<Reopened> => {
    await closeCurrent();
    return (current = await Reopened.open(file("state.tar.gz"), Object.keys(expected.tasks), held !== undefined));
  };
  let opening: Promise<Reopened> | undefined;
  const reopened = (): Promise<Reopened> => (opening ??= open());
  // The prerequisites for opening the cluster, and for running its tasks.
  const Volumes = { missing: hasBtrfs ? Btrfs.missing : undefined };
  const Tasks = { missing: Root.missing ?? Volumes.missing };

  test.serial.skipIf(Volumes.missing)(`${name}: what is stored opens whole`, async (t) => {
    const cluster = await reopened();
    const [tasks, frameworks, agents, leaders, weights, output] = await Promise.all([
      listed(cluster.masters, "task list --all"),
      listed(cluster.masters, "framework list"),
      listed(cluster.masters, "agent list"),
      listed(cluster.masters, "leader history"),
      said(t, cluster, "registry", "dump", "--kind", "w"),
      said(t, cluster, "task", "logs", "done-1"),
    ]);
    const causes = leaders.map(({ cause }) => cause).slice(-expected.causes.length);
    // Services start new tasks.
    const servicesId = frameworks.find((each) => each["name"] === "services")?.["id"];
    const storedTasks = tasks.filter(({ frameworkId }) => frameworkId !== servicesId);
    const external = frameworks.filter((each) => each["name"] !== "services" && each["name"] !== "cron");
    const found = { tasks: column(storedTasks, "state"), frameworks: column(external, "name"), agents: column(agents, "active") };
    t.deepEqual({ kept: expected.kept, ...found, causes }, expected);
    t.regex(weights, /"w\/ads"[^]*2\.5/);
    t.is(output, "out of 1\n");
  });

  if (images !== undefined) {
    test.serial.skipIf(Volumes.missing)(`${name}: its uploaded image is listed, and is served whole`, async (t) => {
      const { masters } = await reopened();
      t.deepEqual(withoutAddedKeys(await eventually("the images", () => listed(masters, "service images")), images), images);
      using operator = new OperatorClient({ masters });
      const api = new ApiClient({ name: "services", operator, timeoutMs: WAIT_TIMEOUT_MS });
      const { url } = await operator.findFramework("services");
      for (const { owner, digest, size } of images) {
        const read = async (blob: string): Promise<Buffer> => {
          const path = `${IMAGE_BLOBS_PATH}/${blob}?${new URLSearchParams({ owner, offset: "0" })}`;
          const bytes = Buffer.concat(await Array.fromAsync(api.read(url, { path, signal: AbortSignal.timeout(WAIT_TIMEOUT_MS) })));
          t.is(`sha256:${hash("sha256", bytes)}`, blob);
          return bytes;
        };
        const manifest = await read(digest);
        const { config, layers } = JSON.parse(manifest.toString());
        const blobs = await Promise.all([config, ...layers].map((blob) => read(blob.digest)));
        t.is(Buffer.concat([manifest, ...blobs]).length, size);
      }
    });
  }

  if (held !== undefined) {
    test.serial.skipIf(Tasks.missing)(
      `${name}: its services run again, and its routes, grants, jobs, volumes, quota and maintenance windows are unchanged`,
      async (t) => {
        const { masters } = await reopened();
        await eventually("ready services", async () =>
          (await listed(masters, "service list")).every(({ counts, app }) => counts.ready === app.instances),
        );
        using operator = new OperatorClient({ masters });
        const api = new ApiClient({ name: "services", operator, timeoutMs: WAIT_TIMEOUT_MS });
        for (const [query, wanted] of Object.entries(held)) {
          const found = query.startsWith("/") ? (await api.call({ path: query })).body : await listed(masters, query);
          t.deepEqual(withoutAddedKeys(found, wanted), wanted, query);
        }
        for (const { id } of (held["definitions"] ?? []).filter(({ durability }) => durability?.copies > 0))
          await eventually(`a current copy of ${id}`, async () => {
            const [{ copies }] = (await api.call({ path: `/mesarch/v1/copies${id}` })).body;
            return copies[0].state === "current";
          });
        const stored = (held["definitions"] ?? []).flatMap(({ routes = [] }) => routes);
        const urls = (await listed(masters, "route list")).map(({ url }) => url);
        t.is(urls.length, stored.length);
        for (const [i, { host, publicPort }] of stored.entries()) t.true(urls[i].includes(host ?? `:${publicPort}`), urls[i]);
      },
    );

    // These tests mostly wait. So they run side by side after the serial ones, when no other cluster uses the processor.
    test(`${name}: its snapshot is restored into an empty etcd`, async (t) => {
      await closeCurrent();
      const directory = mkdtempSync(join(tmpdir(), "mesarch-released-"));
      t.teardown(() => rmSync(directory, { recursive: true }));
      await promisify(execFile)("tar", ["-xzf", file("state.tar.gz"), "-C", directory, "snapshot"]);
      const snapshot = join(directory, "snapshot");
      await using etcd = await EtcdCluster.start({ members: 1, heartbeatMs: 100, startTimeoutMs: WAIT_TIMEOUT_MS });
      const { code, err } = await runCliInProcess([], "snapshot", "restore", snapshot, `--etcd-endpoints=${etcd.endpoints.join()}`, "--yes");
      t.is(code, 0, err);
      await using restored = await ProcessCluster.start({ etcd, masters: 1, agents: 0 });
      const masters = restored.addresses.join();
      for (const query of ["quota list", "weight list", "maintenance list", "reserve list", "volume list", "store list"])
        t.deepEqual(withoutAddedKeys(await listed(masters, query), held[query]), held[query], query);
      const tasks = column(await listed(masters, "task list --all"), "state");
      for (const id of Object.keys(expected.tasks)) t.true(id in tasks, id);
      if (held["definitions"] === undefined) return;
      await startServices(restored);
      for (const query of ["definitions", "route grant list"]) {
        // After a restore, the framework waits for running instances before it responds.
        const found = await eventually(query, () => listed(masters, query));
        t.deepEqual(withoutAddedKeys(found, held[query]), held[query], query);
      }
    });
  }

  test.serial.skipIf(Tasks.missing)(`${name}: its framework receives the update that it had not acknowledged`, async (t) => {
    const cluster = await reopened();
    const { code, out, err } = await cluster.program(join(import.meta.dirname, "program.ts"), expected.kept);
    t.is(code, 0, out + err);
    t.is(out.trim(), expected.tasks["unread"]);
  });

  if (name === LATEST) {
    test.serial.skipIf(Tasks.missing)(`${name}: its command lines end as they did`, async (t) => {
      const cluster = await reopened();
      const placeholders = { "{M}": cluster.masters, "{D}": join(cluster.directory, "scratch"), "{E}": cluster.etcd, "{G}": import.meta.dirname };
      const env = { MESARCH_MASTERS: cluster.masters, XDG_CONFIG_HOME: join(cluster.directory, "config") };
      const failures: string[] = [];
      const run = async (paragraph: string): Promise<void> => {
        for (const line of paragraph.split("\n")) {
          if (line === "" || line.startsWith("#")) continue;
          const [wanted, ...args] = words(line).map((word) => word.replace(/\{[A-Z]\}/g, (each) => placeholders[each]));
          // These need a cluster that has recovered from the previous change of the leader.
          if (["leader", "drill"].includes(args[0]!)) await cluster.whole();
          // The command `chaos` replaces its process.
          const { code, out, err } = await (args[0] === "chaos" ? cluster.command(env, ...args) : runCliWithEnv(env, ...args));
          if (code !== Number(wanted)) failures.push(`mesarch ${args.join(" ")} exited with ${code}, not ${wanted}\n${out}${err}`);
        }
      };
      // All paragraphs but the last are independent.
      const paragraphs = readFileSync(join(import.meta.dirname, "commands.txt"), "utf8").split("\n\n");
      await Promise.all(paragraphs.slice(0, -1).map(run));
      await run(paragraphs.at(-1)!);
      t.deepEqual(failures, []);
    });
  }

  // Later releases create their registries in the format with state rows.
  if (held !== undefined) continue;
  test.serial(`${name}: its registry is converted by the first leader, and keeps its tasks`, async (t) => {
    const cluster = await reopened();
    const json = async (...args: string[]) => JSON.parse(await said(t, cluster, ...args, "-o", "json"));
    using operator = new OperatorClient({ masters: cluster.masters });
    await eventually("the registry is not converted", async () => (await operator.status()).registryFormat === NEWEST_FORMAT);
    t.like(await json("registry", "convert"), { kind: "Done", order: "convert" });
    t.like(column(await listed(cluster.masters, "task list --all"), "state"), expected.tasks);
  });
}

/** Returns the rows of a list command. "definitions" stands for the definitions in `service list`, which include the routes. */
async function listed(masters: string, command: string): Promise<Row[]> {
  if (command === "definitions") return (await listed(masters, "service list")).map(({ app }) => app);
  const flags = command === "service list" || command === "cron list" ? ["--show-secrets"] : [];
  const { code, out, err } = await runCliInProcess([masters], ...words(command), ...flags, "-o", "json");
  if (code !== 0) throw new Error(`mesarch ${command}: ${err}`);
  // A role with the default weight is listed only while it is in use.
  return JSON.parse(out).items.filter((row) => command !== "weight list" || row.weight !== 1);
}

function column(rows: readonly Row[], name: string): Row {
  return Object.fromEntries(rows.map((row) => [row["id"], row[name]]));
}

/** A later version may add keys to an object, but no elements to a list. */
function withoutAddedKeys(found: any, wanted: any): unknown {
  if (!(found instanceof Object && wanted instanceof Object)) return found;
  if (Array.isArray(found)) return found.map((each, i) => withoutAddedKeys(each, wanted[i]));
  return Object.fromEntries(Object.keys(wanted).map((key) => [key, withoutAddedKeys(found[key], wanted[key])]));
}

/** What a command that does well says. */
async function said(t: ExecutionContext, cluster: Reopened, ...args: string[]): Promise<string> {
  const { code, out, err } = await runCliInProcess([cluster.masters], ...args);
  t.is(code, 0, err);
  return out;
}

/** As a shell splits them, as far as these lines go. */
function words(line: string): string[] {
  return [...line.matchAll(/"([^"]*)"|\S+/g)].map(([word, quoted]) => quoted ?? word);
}
