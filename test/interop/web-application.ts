/** The test of a web application in examples/ that records visits in MariaDB. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { request as httpRequest } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { hasProgram } from "../support/hosts/host-programs.ts";
import { type Endpoint, type Example, hasPackages, type Site, STEP_TIMEOUT_MS, testExample, until } from "./example.ts";

interface Page {
  readonly visits: number;
  readonly version: string;
}

const REQUEST_INTERVAL_MS = 100;
/** It has the characters that are special in SQL, in a shell and in a URL. */
const PASSWORD = `p'a"s\\s $word;@/é`;

async function request(site: Site, name: string, method: "GET" | "POST", endpoint: Endpoint = site.ingress): Promise<Page> {
  const [response] = await once(httpRequest({ ...endpoint, method, headers: { host: `${name}.${site.domain}` } }).end(), "response");
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}: ${body}`);
  return JSON.parse(body) as Page;
}

/** Calls through the ingress, and never repeats a request. */
class Client {
  readonly pages: Page[] = [];
  readonly failures: unknown[] = [];
  readonly #done: Promise<void>;
  #isStopped = false;

  constructor(site: Site, name: string) {
    this.#done = this.#run(site, name);
  }

  async progress(): Promise<void> {
    const count = this.pages.length;
    await until("more responses", () => this.pages.length >= count + 5 || this.failures.length > 0);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#done;
  }

  async #run(site: Site, name: string): Promise<void> {
    while (!this.#isStopped) {
      try {
        this.pages.push(await request(site, name, "POST"));
      } catch (error) {
        this.failures.push(error);
      }
      await sleep(REQUEST_INTERVAL_MS);
    }
  }
}

async function choosePassword(site: Site): Promise<void> {
  const file = join(site.cluster.directory, "password");
  writeFileSync(file, PASSWORD);
  await site.command("secret", "set", "mariadb/password", file);
}

interface WebApplication extends Omit<Example, "ran" | "withoutFaults" | "withFaults"> {
  /** examples/deploy generates the database's password. By default the test chooses one. */
  readonly hasRandomPassword?: boolean;
}

export function testWebApplication(example: WebApplication, deploy?: (site: Site) => Promise<void>): void {
  const { name } = example;
  testExample({
    ...example,
    isWebApplication: true,
    ran: `two instances write to MariaDB${example.secured ? ", secured" : ""}`,
    needs: {
      "examples/deploy --fetch-only mariadb": hasPackages("mariadb"),
      "install haproxy and unbound": hasProgram("haproxy") && hasProgram("unbound"),
      ...example.needs,
    },
    withoutFaults: [
      "two instances reach the database by name, see each other's rows, and answer at their route",
      async (t, site): Promise<void> => {
        if (!example.hasRandomPassword) await choosePassword(site);
        await (deploy?.(site) ?? site.deploy(name));
        const visits = [];
        for (const endpoint of await site.endpoints(name, "http")) visits.push((await request(site, name, "POST", endpoint)).visits);
        t.deepEqual(visits, [1, 2]);
        t.like(await until("the route", () => request(site, name, "GET")), { visits: 2 });
        if (example.secured) t.is(site.ownersOf("my.cnf").filter((uid) => uid !== 0).length, 1, "the database does not run as root");
      },
    ],
    withFaults: [
      "no request fails during a rolling update, a leader kill and a drain, and the rows outlive the database's task",
      async (t, site): Promise<void> => {
        const client = new Client(site, name);
        t.teardown(() => client.stop());
        await client.progress();
        const old = await site.taskIds(name);
        await Promise.all([
          site.restart(name),
          until("a new instance", async () => (await site.taskIds(name)).some((id) => !old.includes(id))).then(() => site.killLeader()),
        ]);
        await client.progress();

        const [database] = await site.instances("mariadb");
        const { agentId } = (await site.instances(name)).find((each) => each.agentId !== database!.agentId)!;
        await site.operator.drainAgent(agentId!, { deadlineMs: STEP_TIMEOUT_MS });
        await until("the drain", async () => (await site.instances(name)).every((each) => each.agentId !== agentId));
        await client.progress();
        await client.stop();
        t.deepEqual(client.failures, []);
        t.is(new Set(client.pages.map(({ version }) => version)).size, 2);

        await site.restart("mariadb");
        const endpoints = await site.endpoints(name, "http");
        t.is(endpoints.length, 2);
        for (const endpoint of endpoints) t.is((await request(site, name, "GET", endpoint)).visits, 2 + client.pages.length);
        t.deepEqual(await site.failedTasks(), []);
      },
    ],
  });
}
