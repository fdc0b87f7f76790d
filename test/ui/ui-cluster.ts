/** An open cluster whose masters serve the web UI, and a browser, shared by the tests of a file. */
import type { ExecutionContext } from "ava";
import type { Browser, BrowserContextOptions, Locator } from "playwright-core";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { eventually } from "../support/time/eventually.ts";
import { type Member, ProcessCluster, type ProcessClusterOptions } from "../support/clusters/process-cluster.ts";
import { launchChromium, Tab } from "./chromium.ts";

/** A browser that starves the masters of processor time must not cause a failover. A killed leader is still replaced immediately. */
export const PATIENT_MASTER = ["--peer-silence=25s", "--lease-ttl=30s"];

export class UiCluster implements AsyncDisposable {
  readonly cluster: ProcessCluster;
  readonly browser: Browser;
  readonly #httpPorts: readonly number[];

  private constructor(cluster: ProcessCluster, browser: Browser, httpPorts: readonly number[]) {
    this.cluster = cluster;
    this.browser = browser;
    this.#httpPorts = httpPorts;
  }

  static async start(options: ProcessClusterOptions & { readonly masters: number }): Promise<UiCluster> {
    const httpPorts = await freePorts(options.masters);
    const masterFlags = [...PATIENT_MASTER, ...(options.masterFlags ?? [])];
    const cluster = await ProcessCluster.start({ etcd: { members: 1 }, ...options, httpPorts, masterFlags });
    return new UiCluster(cluster, await launchChromium(), httpPorts);
  }

  originOf(master: Member = this.cluster.masters[0]!): string {
    return `http://127.0.0.1:${this.#httpPorts[this.cluster.masters.indexOf(master)]}`;
  }

  /**
   * Restarts all processes, and waits until each master is ready and knows the origins of the others. The leader's count of masters
   * is not enough: it includes killed ones until their leases expire.
   */
  async heal(): Promise<void> {
    await this.cluster.heal();
    const origins = this.cluster.masters.map((master) => this.originOf(master));
    const isReady = async (origin: string): Promise<boolean> => {
      const [page, probe] = await Promise.all([fetch(`${origin}/ui/`), fetch(`${origin}/readyz`)]);
      await Promise.all([page.text(), probe.text()]);
      const policy = page.headers.get("content-security-policy") ?? "";
      return probe.ok && origins.every((each) => policy.includes(each));
    };
    for (const origin of origins) await eventually(`the master at ${origin}`, () => isReady(origin));
  }

  /** Opens a page, such as "/agents", in a new tab, and waits until it follows the cluster. */
  async open(t: ExecutionContext, path: string, { master, ...options }: BrowserContextOptions & { readonly master?: Member } = {}): Promise<Tab> {
    const tab = await Tab.forTest(t, this.browser, { ...options, baseURL: this.originOf(master) });
    await tab.page.goto(`/ui${path}`);
    await connectionOf(tab).getByText("Live").waitFor({ state: "attached" });
    await tab.loaded();
    return tab;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.browser.close();
    await this.cluster[Symbol.asyncDispose]();
  }
}

export function connectionOf({ page }: Tab): Locator {
  return page.locator("[aria-label=Connection]");
}

/** The rows of the page's tables that contain all these texts. */
export function rowsOf({ page }: Tab, ...texts: readonly (string | RegExp)[]): Locator {
  return texts.reduce((rows, hasText) => rows.filter({ hasText }), page.locator("tbody tr"));
}

/** Follows a link of the navigation. */
export async function navigate(tab: Tab, title: string): Promise<void> {
  const link = tab.page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: title });
  await link.click();
  await link.and(tab.page.locator("[aria-current=page]")).waitFor();
  await tab.loaded();
}
