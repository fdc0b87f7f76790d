/** Logging in to a secured cluster in a browser, and keeping the session when masters fail. */
import test, { type ExecutionContext } from "ava";
import type { Browser } from "playwright-core";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { eventually } from "../../support/time/eventually.ts";
import { tenantCluster } from "../../support/clusters/tenant-cluster.ts";
import { Chromium, launchChromium, Tab } from "../chromium.ts";

const inBrowser = test.serial.skipIf(Chromium.missing);
const PASSWORD = "sésame: öffne dich";

let secured: Awaited<ReturnType<typeof tenantCluster>>;
let browser: Browser;
let origins: string[];

test.before(async () => {
  if (Chromium.missing) return;
  const httpPorts = await freePorts(2);
  origins = httpPorts.map((port) => `https://127.0.0.1:${port}`);
  const passwords = [{ principal: "pat", secret: PASSWORD, kind: "operator" }];
  secured = await tenantCluster({ masters: 2, passwords, masterFlags: ["--peer-silence=25s", "--lease-ttl=30s"], clusterOptions: { httpPorts } });
  browser = await launchChromium();
});
test.after.always(async () => {
  await browser?.close();
  await secured?.[Symbol.asyncDispose]();
});

async function open(t: ExecutionContext, url: string): Promise<Tab> {
  const tab = await Tab.forTest(t, browser, { ignoreHTTPSErrors: true });
  await tab.page.goto(url);
  return tab;
}

const linkOf = async (name: string): Promise<string> => (await secured.as(name, "ui")).out.trim();
const loggedInAs = ({ page }: Pick<Tab, "page">, name: string) => page.getByRole("group", { name: "Account" }).getByText(name).waitFor();
const submit = ({ page }: Tab) => page.getByRole("button", { name: "Log in", exact: true }).click();
const tokenOf = async ({ page }: Tab): Promise<string> => JSON.parse(await page.evaluate(`localStorage.getItem("mesarch.session")`)).token;
const statusWith = async ({ page }: Tab, token: string, origin: string): Promise<number> =>
  (await page.request.get(`${origin}/mesarch/v1/session`, { headers: { authorization: `Bearer ${token}` } })).status();

/** Makes the token due for renewal, as five minutes would, and returns the next one. */
async function renew(tab: Tab): Promise<string> {
  const token = await tokenOf(tab);
  await tab.page.evaluate(`localStorage.setItem("mesarch.session", '${JSON.stringify({ token, renewAtMs: 0 })}')`);
  await tab.page.evaluate(`dispatchEvent(new StorageEvent("storage", { key: "mesarch.session" }))`);
  return eventually("a new token", async () => (await tokenOf(tab)) !== token && tokenOf(tab));
}

inBrowser("a link logs in once, leaves no trace in the address and sets no cookie", async (t) => {
  const link = await linkOf("ann");
  const tab = await open(t, link);
  await loggedInAs(tab, "ann");
  t.is(tab.page.url(), link.replace(/#.*/, ""));
  t.deepEqual(await tab.page.context().cookies(), []);
  await tab.page.reload();
  await loggedInAs(tab, "ann");

  const second = await open(t, link);
  await second.shows("This login link has expired, or has been used. Run mesarch ui for a new one.");
  // A link that is pasted over the login page changes only the fragment.
  await second.page.goto(await linkOf("ann"));
  await loggedInAs(second, "ann");
});

inBrowser("a password logs in to the requested page, and logging out ends the session in every tab and at every master", async (t) => {
  const tab = await open(t, `${origins[1]}/ui/agents`);
  const { page } = tab;
  await page.getByLabel("Name").fill("pat");
  await page.getByLabel("Password").fill("guess");
  await submit(tab);
  await tab.shows("wrong name or password");
  t.deepEqual(await tab.accessibilityViolations(), []);
  await page.getByLabel("Password").fill(PASSWORD);
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "Agents", level: 1 }).waitFor();
  t.notRegex(await page.evaluate("JSON.stringify([{ ...localStorage }, { ...sessionStorage }])"), /same/);

  const other = await page.context().newPage();
  await other.goto(`${origins[1]}/ui/`);
  await loggedInAs({ page: other }, "pat");
  const tokens = [await tokenOf(tab), await renew(tab)];
  await page.getByRole("button", { name: "Log out" }).click();
  await tab.shows("You have logged out.");
  await other.getByRole("heading", { name: "Log in to mesarch" }).waitFor();
  for (const token of tokens) {
    for (const origin of origins) await eventually("a rejected token", async () => (await statusWith(tab, token, origin)) === 401);
  }
});

inBrowser("a token logs in without being stored, and its revocation returns the page to the login", async (t) => {
  const token = await secured.admin("token", "create", "viewer", "vic");
  const tab = await open(t, `${origins[0]}/ui/`);
  await tab.page.getByRole("button", { name: "Use a token instead" }).click();
  await tab.page.getByLabel("Token").fill("tökén");
  await submit(tab);
  await tab.shows("This is not a token.");
  await tab.page.getByLabel("Token").fill(` ${token.slice(0, 80)} ${token.slice(80)} `);
  await submit(tab);
  await loggedInAs(tab, "vic");
  t.regex(await tokenOf(tab), /^mesarch-session\./);
  await secured.admin("identity", "revoke", "--principal=vic");
  await tab.shows(/revoked with all others of principal 'vic'\. Log in again\./);
});

inBrowser("the session continues, is renewed and can be ended after the master that issued it was killed", async (t) => {
  const link = await linkOf("ann");
  const tab = await open(t, link);
  const { page } = tab;
  const connection = page.locator("[aria-label=Connection]");
  await connection.getByText("Live").waitFor({ state: "attached" });
  await page.evaluate("window.isSamePage = true");
  const serving = origins.indexOf(new URL(link).origin);
  const survivor = origins[1 - serving];
  const answered = page.waitForResponse(
    (response) => response.url().startsWith(`${survivor}/mesarch/v1/operator/listAgents`) && response.request().method() === "POST" && response.ok(),
  );
  await secured.cluster.kill(secured.cluster.masters[serving]);
  await page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: "Agents" }).click();
  await answered;
  await page.locator("tbody tr").first().waitFor();
  await loggedInAs(tab, "ann");
  const renewed = await renew(tab);
  t.is(await statusWith(tab, renewed, survivor), 200);

  await secured.operator.status();
  await page.getByRole("button", { name: "Log out" }).click();
  await tab.shows("You have logged out.");
  await eventually("a rejected token", async () => (await statusWith(tab, renewed, survivor)) === 401);
  t.true(await page.evaluate("window.isSamePage"));
  t.true((await linkOf("ann")).startsWith(survivor));
});
