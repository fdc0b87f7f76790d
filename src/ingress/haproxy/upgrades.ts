/**
 * The part of HAProxy's configuration that counts the responses with the status 101. They are final, but a server's statistics have them
 * in one column with informational responses, such as 100 Continue and 103 Early Hints.
 *
 * The count uses the stick counter of the keep-alive lanes, which upgrades do not enter.
 */
import type { Command } from "./commands.ts";
import { UPGRADES_TABLE } from "./names.ts";

/** An entry lasts as long as its server. */
export const UPGRADES_SECTION = `
backend ${UPGRADES_TABLE}
  stick-table type string len 128 size 256k store http_req_cnt`;

export function upgradeRule(slot: string): string {
  return `  http-response track-sc2 srv_name,concat(@${slot}) table ${UPGRADES_TABLE} if { status 101 }`;
}

export function upgradesKey(slot: string, server: string): string {
  return `${server}@${slot}`;
}

/** A server that is added again under the same name must count from zero. */
export function forgetUpgrades(slot: string, server: string): Command {
  return { line: `clear table ${UPGRADES_TABLE} key ${upgradesKey(slot, server)}` };
}
