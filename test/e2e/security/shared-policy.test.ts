/** Two secured masters that were started by hand, with different options. No task starts, so no account is created on this machine. */
import test from "ava";
import { tenantCluster } from "../../support/clusters/tenant-cluster.ts";
import { eventually } from "../../support/time/eventually.ts";

const ACLS = JSON.stringify({ run_tasks: [{ principals: { values: ["ads"] }, users: { type: "NONE" } }] });

test("1.11 a new cluster separates users, and a master without the leader's restrictions keeps them until an option ends them", async (t) => {
  await using secured = await tenantCluster({ masters: 2, sharesUsers: false });
  const { cluster, operator } = secured;
  const [first, spare] = cluster.masters;
  await secured.login("framework", "ads");
  const status = () => secured.operatorOf("ads").status();
  const refusal = async (name, user) => (await cluster.command("run", `--identity=${secured.file(name)}`, `--user=${user}`, "--", "true")).err;
  /** The first master leads with these options, and then dies. */
  const failOverFrom = async (...flags) => {
    await cluster.kill(first);
    first.start(flags);
    await eventually("both masters", async () => (await operator.status()).masters === 2);
    await eventually("the first master to lead", async () => (await operator.status()).leader === first.name || void (await operator.stepDown()));
    // A change commits after all that the leader has written so far.
    await secured.admin("token", "revoke", "--force", "0123456789abcdef");
    await cluster.kill(first);
    await eventually("the spare master to lead", async () => (await operator.status()).leader === spare.name);
  };

  t.is((await status()).tenantUser, "mesarch-t-ads");
  t.regex(await refusal("ads", "nobody"), /its user is mesarch-t-ads/);

  await failOverFrom(`--acls=${ACLS}`, "--no-root-submissions", "--require-memory-limit");
  t.regex(await refusal("ads", "mesarch-t-ads"), /the ACLs forbid it \(run_tasks\)/);
  t.regex(await refusal("ann", "root"), /--no-root-submissions/);
  t.true((await status()).requiresMemoryLimit);
  await spare.logged(/^this master has no --acls/);

  await failOverFrom("--acls=none", "--no-separate-users", "--no-require-memory-limit");
  t.like(await status(), { tenantUser: undefined, requiresMemoryLimit: false });
  t.regex(await refusal("ads", "daemon"), /may not run tasks as this user \(daemon\)\)/);
  t.regex(await refusal("ann", "root"), /--no-root-submissions/);
});
