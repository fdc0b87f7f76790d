/** `mesarch login --sso` with a real Keycloak on loopback, whose client has the settings of docs/cluster/teams.md. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { runCli } from "../../src/cli/program.ts";
import { loadIdentity } from "../../src/security/identity-file.ts";
import { tenantCluster } from "../support/clusters/tenant-cluster.ts";
import { memoryIo } from "../support/fakes/memory-io.ts";
import { confirmLogin, linkIn } from "../support/login-browser.ts";
import { documentedSettings } from "../support/teams-page.ts";
import { eventually } from "../support/time/eventually.ts";
import { Java, missingPrerequisites } from "./host.ts";

/** Keycloak builds itself at its first start. */
const START_MS = 360_000;
const PASSWORD = "a password for tests";
const GROUPS = { ann: ["platform"], bob: ["shop-developers"], carl: ["shop-support"], eve: ["guests"] };

const REALM = {
  realm: "main",
  enabled: true,
  groups: Object.values(GROUPS).map(([name]) => ({ name })),
  users: Object.entries(GROUPS).map(([username, groups]) => ({
    ...{ username, groups, enabled: true, firstName: username, lastName: "Test", email: `${username}@example.com`, emailVerified: true },
    credentials: [{ type: "password", value: PASSWORD }],
  })),
  clients: [
    {
      ...{ clientId: "mesarch", publicClient: true, standardFlowEnabled: false, directAccessGrantsEnabled: false },
      attributes: { "oauth2.device.authorization.grant.enabled": "true" },
      protocolMappers: [
        {
          ...{ name: "groups", protocol: "openid-connect", protocolMapper: "oidc-group-membership-mapper" },
          config: { "claim.name": "groups", "full.path": "false", "id.token.claim": "true" },
        },
      ],
    },
  ],
};

class Keycloak {
  static readonly archive = join(import.meta.dirname, "../../.tools/keycloak/keycloak-quarkus-dist.tar.gz");
  static readonly missing = missingPrerequisites("Keycloak", {
    "install Java": Java.isInstalled,
    "run scripts/install/interop-sso.sh": existsSync(Keycloak.archive),
  });

  static async start(directory: string): Promise<AsyncDisposable & { issuer: string }> {
    execFileSync("tar", ["-xzf", Keycloak.archive, "--strip-components=1", "-C", directory]);
    mkdirSync(join(directory, "data/import"), { recursive: true });
    writeFileSync(join(directory, "data/import/main-realm.json"), JSON.stringify(REALM));
    const [port] = await freePorts(1);
    const child = spawn(join(directory, "bin/kc.sh"), ["start-dev", "--import-realm", "--http-host=127.0.0.1", `--http-port=${port}`], {
      // The optimizing compiler would only slow down so short a run.
      env: { ...process.env, JAVA_OPTS_APPEND: "-XX:TieredStopAtLevel=1" },
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
    });
    const exited = once(child, "exit");
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(async () => {
      if (child.exitCode === null) process.kill(-child.pid!, "SIGKILL");
      await exited;
    });
    let log = "";
    const { promise: listening, resolve, reject } = Promise.withResolvers<void>();
    for (const output of [child.stdout, child.stderr]) output.on("data", (chunk) => (log += chunk).includes("Listening on:") && resolve());
    void Promise.race([exited, once(AbortSignal.timeout(START_MS), "abort")]).then(() => reject(new Error(`Keycloak did not start:\n${log}`)));
    await listening;
    const issuer = `http://127.0.0.1:${port}/realms/main`;
    await eventually("the realm", async () => (await fetch(`${issuer}/.well-known/openid-configuration`)).ok);
    return Object.assign(cleanup.move(), { issuer });
  }
}

test.skipIf(Keycloak.missing)("1.14 people log in through Keycloak with the rights of their groups, which outlast the issuer", async (t) => {
  t.timeout(2 * START_MS);
  using directory = mkdtempDisposableSync(join(tmpdir(), "mesarch-keycloak-"));
  await using keycloak = await Keycloak.start(directory.path);
  const [settings, ca] = [join(directory.path, "sso.yaml"), join(directory.path, "ca.pem")];
  writeFileSync(settings, JSON.stringify({ login: documentedSettings({ login: keycloak.issuer }).login }));
  await using site = await tenantCluster({ masterFlags: [`--sso=${settings}`] });
  writeFileSync(ca, await site.admin("authority", "certificate"));

  const logIn = async (username: string, button = "accept") => {
    const [io, identity] = [memoryIo({}), site.file(`sso-${username}`)];
    const exited = runCli(["login", "--sso", `--masters=${site.cluster.addresses}`, `--ca=${ca}`, `--identity=${identity}`], io);
    const link = await eventually("the link", () => linkIn(io.err()) ?? Promise.reject(new Error(io.err())));
    await confirmLogin(link, { username, password: PASSWORD, [button]: "" });
    return { code: await exited, err: io.err(), grant: loadIdentity(identity)?.grant };
  };
  const [ann, bob, carl, eve] = await Promise.all(Object.keys(GROUPS).map((name) => logIn(name)));
  t.like(ann, { code: 0, grant: { kind: "admin", principal: "platform", holder: "ann@example.com" } }, ann.err);
  t.like(bob, { code: 0, grant: { kind: "framework", principal: "shop", holder: "bob@example.com" } });
  t.like(carl, { code: 0, grant: { kind: "reader", principal: "shop", holder: "carl@example.com" } });
  t.regex(eve.err, /match no rule: \{"groups":\["guests"\]\}/);
  t.regex((await logIn("eve", "cancel")).err, /denied at the issuer/);

  await keycloak[Symbol.asyncDispose]();
  t.regex((await site.as("sso-ann", "identity", "list")).out, /bob@example\.com/);
  t.like(await site.as("sso-bob", "task", "list"), { code: 0 });
  t.like(await site.as("sso-bob", "identity", "list"), { code: 4 });
});
