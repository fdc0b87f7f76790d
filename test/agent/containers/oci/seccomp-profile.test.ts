import test from "ava";
import { parseSeccompProfile, readSeccompProfile, resolveProfile } from "../../../../src/agent/containers/oci/seccomp-profile.ts";

test("a rule of a profile applies only where its conditions hold", (t) => {
  const rule = (name, more) => ({ names: [name], action: "SCMP_ACT_ALLOW", args: null, comment: "", includes: {}, excludes: {}, ...more });
  const { value: profile } = parseSeccompProfile(
    JSON.stringify({
      defaultAction: "SCMP_ACT_ERRNO",
      archMap: [
        { architecture: "SCMP_ARCH_X86_64", subArchitectures: ["SCMP_ARCH_X86"] },
        { architecture: "SCMP_ARCH_RISCV64", subArchitectures: null },
      ],
      syscalls: [
        { name: "older", action: "SCMP_ACT_ALLOW" },
        rule("both", { includes: { caps: ["CAP_KILL", "CAP_BPF"] } }),
        rule("neither", { excludes: { caps: ["CAP_KILL", "CAP_BPF"] } }),
        rule("intel", { includes: { arches: ["amd64", "x32"] } }),
        rule("recent", { includes: { minKernel: "5.9" } }),
      ],
    }),
  );
  const resolved = (capabilities, architecture, kernel) => {
    const { architectures, syscalls } = resolveProfile(profile, { capabilities: new Set(capabilities), architecture, kernel });
    return [...architectures, ...syscalls.flatMap(({ names }) => names)].join(" ");
  };
  t.is(resolved([], "x64", "5.10.0-9-amd64"), "SCMP_ARCH_X86_64 SCMP_ARCH_X86 older neither intel recent");
  t.is(resolved(["CAP_KILL"], "riscv64", "4.19.0"), "SCMP_ARCH_RISCV64 older");
  t.is(resolved(["CAP_KILL", "CAP_BPF"], "arm64", "6.1"), "older both recent");
});

test("an invalid profile is rejected without quoting it", (t) => {
  const withRule = (rule) => JSON.stringify({ defaultAction: "SCMP_ACT_ALLOW", syscalls: [rule] });
  t.deepEqual(
    ["secret", "null", "{}", withRule({ names: "read", action: "SCMP_ACT_ALLOW" }), withRule({ names: ["read"], action: "SCMP_ACT_NOTIFY" })].map(
      (text) => parseSeccompProfile(text).error.replace(/ is missing.*/, ""),
    ),
    ["it is not JSON", "its defaultAction", "its defaultAction", "its syscalls", "its syscalls"],
  );
});

test("an agent's profile that cannot be read is an error with a remedy", async (t) => {
  const error = await t.throwsAsync(readSeccompProfile("/nonexistent/seccomp.json"), { code: "invalid", message: /seccomp.json cannot be used/ });
  t.regex(error.remedy, /--seccomp-profile/);
});
