/** Adds and removes grants. Both can take names from a principal, and the admin chooses what happens to its routes. */
import { MesarchError } from "../../../../sdk/index.ts";
import { inTurns } from "../../../common/turns.ts";
import { type Route, routesOf } from "../../definitions/routes.ts";
import type { MachineAccess } from "../../machine-access.ts";
import { addGrant, checkedGrant, dependsOn, isDisplacedBy, removeGrant, requireGrant } from "./machine/grants.ts";
import { RoutingState } from "./machine/routing-state.ts";
import { unpublish } from "./machine/unpublish.ts";
import type { State } from "../../machine/state.ts";
import { type Describe, recorded } from "../../recorded.ts";

interface GrantChange {
  /** Whether the principal loses its right to this route. */
  readonly affects: (state: State, principal: string, route: Route) => boolean;
  /** Called if the admin has made no choice for the routes of these services. Unless it throws, they are kept. */
  readonly onUndecided: (services: string) => void;
  readonly commit: () => Promise<void>;
}

/** Resolves with warnings. */
export async function giveGrant(machine: MachineAccess, target: string, grantee: string, routes: string | null): Promise<string[]> {
  const grant = machine.read((state) => checkedGrant(state, target, grantee));
  const warnings: string[] = [];
  const described: Describe = (state) =>
    state.of(RoutingState).grants.get(grant.target)?.principal === grantee ? [] : [{ action: "route.grant", subject: grant.target, owner: grantee }];
  await changeGrant(machine, routes, {
    affects: (state, principal, route) => isDisplacedBy(state, grant, principal, route),
    onUndecided: (services) => {
      warnings.push(
        `routes of ${services} use this domain by the grant of a shorter one, and stay. To remove them, repeat this with --routes remove.`,
      );
    },
    commit: () =>
      machine.command(
        recorded(described, (state) => addGrant(state, target, grantee)),
        true,
      ),
  });
  return warnings;
}

export function withdrawGrant(machine: MachineAccess, target: string, routes: string | null): Promise<void> {
  const grant = machine.read((state) => requireGrant(state, target));
  const described: Describe = () => [{ action: "route.withdraw", subject: grant.target, owner: grant.principal }];
  return changeGrant(machine, routes, {
    affects: (state, principal, route) => dependsOn(state, grant, principal, route),
    onUndecided: (services) => {
      throw new MesarchError("conflict", `routes of ${services} depend on this grant`, {
        remedy: "Add --routes remove to take them off the ingress, or --routes keep to prevent only new claims.",
      });
    },
    commit: () => machine.command(recorded(described, (state) => removeGrant(state, grant))),
  });
}

/** The grant changes last, so that an interrupted request can be repeated. */
async function changeGrant(machine: MachineAccess, routes: string | null, { affects, onUndecided, commit }: GrantChange): Promise<void> {
  const { withdrawals } = machine.read((state) => state.of(RoutingState));
  const withdrawal = machine.read((state) => (principal: string, route: Route) => affects(state, principal, route));
  withdrawals.add(withdrawal);
  try {
    const { published, stored } = routes === "keep" ? { published: [], stored: [] } : await inTurns(affectedServices(machine, withdrawal));
    if (routes !== "remove" && published.length > 0) {
      onUndecided(`${published.slice(0, 5).join(", ")}${published.length > 5 ? " and others" : ""}`);
    } else {
      for (const id of stored) await machine.command((state) => unpublish(state, id, withdrawal));
    }
    await commit();
  } finally {
    withdrawals.delete(withdrawal);
  }
}

/** `stored` also has the services with such a route in an earlier version, and the removed ones. */
function* affectedServices(
  { read }: MachineAccess,
  isAffected: (principal: string, route: Route) => boolean,
): Generator<undefined, Record<"published" | "stored", string[]>> {
  const { services, volumes } = read((state) => state);
  const { claimsByService } = read((state) => state.of(RoutingState));
  const published: string[] = [];
  const stored = new Set<string>();
  for (const [id, { record, versions }] of services) {
    if (claimsByService.get(id)?.some(({ principal, route }) => isAffected(principal, route))) published.push(id);
    for (const { app } of versions.values()) {
      if (routesOf(app).some((route) => isAffected(record.owner.principal, route))) stored.add(id);
      yield;
    }
  }
  for (const { record } of volumes.removals.values()) {
    if (routesOf(record.app).some((route) => isAffected(record.owner.principal, route))) stored.add(record.app.id);
    yield;
  }
  return { published, stored: [...stored] };
}
