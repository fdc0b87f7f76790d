/** A secured cluster with a browser, and tabs of its users: the tenants bob and eve, the viewer vic and the operator otto. */
import { userInfo } from "node:os";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { eventually } from "../support/time/eventually.ts";
import { tenantCluster } from "../support/clusters/tenant-cluster.ts";
import { launchChromium, Tab } from "./chromium.ts";
import { PATIENT_MASTER } from "./ui-cluster.ts";

/** The user that bob's tasks run as. An agent without root has only its own. */
export const TASK_USER = process.getuid!() === 0 ? "nobody" : userInfo().username;
/** If it is ever parsed as HTML, the tab reports a dialog or a violation of the content security policy. */
export const HOSTILE = `<img src=x onerror=alert(1)>"'&amp;<script>alert(2)</script>`;

const USERS = { bob: { kind: "framework", users: [TASK_USER] }, eve: { kind: "framework" }, vic: { kind: "viewer" }, otto: { kind: "operator" } };

export async function browserTenants(masters: number) {
  const httpPorts = await freePorts(masters);
  const passwords = Object.entries(USERS).map(([principal, grant]) => ({ principal, secret: `${principal}-secret`, ...grant }));
  await using opened = new AsyncDisposableStack();
  const secured = opened.use(await tenantCluster({ masters, masterFlags: PATIENT_MASTER, passwords, clusterOptions: { httpPorts } }));
  const browser = opened.use(await launchChromium());
  await secured.login("framework", "bob", `--user=${TASK_USER}`);
  const origins = httpPorts.map((port) => `https://127.0.0.1:${port}`);
  const all = opened.move();
  return {
    ...secured,
    origins,
    /** Opens a page below /ui/ at a master, and logs in. */
    async open(t, user: keyof typeof USERS, path: string, master: number = 0): Promise<Tab> {
      const tab = await Tab.forTest(t, browser, { ignoreHTTPSErrors: true });
      const { page } = tab;
      await page.goto(`${origins[master]}/ui/${path}`);
      await page.getByLabel("Name").fill(user);
      await page.getByLabel("Password").fill(`${user}-secret`);
      await page.getByRole("button", { name: "Log in", exact: true }).click();
      await page.locator("#main").waitFor();
      return tab;
    },
    /** Waits until the first master lists these frameworks in the content security policy of its pages. */
    async published(...names: string[]): Promise<void> {
      await using context = await browser.newContext({ ignoreHTTPSErrors: true });
      const urls = await Promise.all(names.map(async (name) => (await secured.operator.findFramework(name)).url));
      const policy = async () => (await context.request.get(`${origins[0]}/ui/`)).headers()["content-security-policy"]!;
      await eventually("the frameworks' addresses", () => policy().then((text) => urls.every((url) => text.includes(url))));
    },
    [Symbol.asyncDispose]: () => all.disposeAsync(),
  };
}

/** Follows a link in the page's main part. */
export function follow({ page }: Tab, name: string): Promise<void> {
  return page.locator("main").getByRole("link", { name, exact: true }).first().click();
}

/** Sends a request as the tab's user, without the checks of the UI. Resolves with the status. */
export async function statusOf({ page }: Tab, method: string, url: string): Promise<number> {
  const { token } = JSON.parse(await page.evaluate(`localStorage.getItem("mesarch.session")`));
  return (await page.request.fetch(url, { method, headers: { authorization: `Bearer ${token}` } })).status();
}
