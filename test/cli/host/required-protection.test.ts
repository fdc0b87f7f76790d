import test from "ava";
import { DEFAULT_PROTECTION, requireProtection } from "../../../src/cli/host/required-protection.ts";

const BARE = { accessObstacle: "no iptables", isolationObstacle: "no nft", encryptionObstacle: "no wg" };
const ALL = { isIsolated: true, isEncrypted: true, isRestricted: true };

test("setup names all missing packages, and the options that decline their protections", (t) => {
  const { message, remedy } = t.throws(() => requireProtection(ALL, BARE, "options"), { code: "invalid" });
  t.regex(message, /no iptables\n.*no nft\n.*no wg$/);
  t.regex(remedy, /apt install iptables nftables wireguard-tools\n.*--restrict-access off --isolate-network off --encrypt-network off$/);
});

test("a host needs only the packages for the protections that its cluster has", (t) => {
  t.notThrows(() => requireProtection({ isIsolated: false, isEncrypted: false, isRestricted: false }, BARE, "cluster"));
  t.notThrows(() => requireProtection(DEFAULT_PROTECTION, { encryptionObstacle: "no wg" }, "cluster"));
  const { remedy } = t.throws(() => requireProtection({ ...DEFAULT_PROTECTION, isIsolated: false }, BARE, "cluster"));
  t.regex(remedy, /apt install iptables nftables\n.*--no-require-protection: it then leaves the ports of its tasks open\.$/);
});
