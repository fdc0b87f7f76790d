/** Tables of roles, weights and quotas. */
import type { QuotaView, RoleView } from "../../wire/gen/mesarch/v1/quota.ts";
import type { Column, Kind } from "./render.ts";

type Units = Readonly<Record<string, number>>;

/** In the syntax of `--guarantee` and `--limit`. Undefined if there are none. */
export function amountsText(units: Units): string | undefined {
  return (
    Object.entries(units)
      .map(([name, amount]) => `${name}:${amount}`)
      .join(";") || undefined
  );
}

function amountsColumn<Row>(header: string, of: (row: Row) => Units, wide: boolean = false): Column<Row> {
  return { header, value: (row) => amountsText(of(row)), wide };
}

export const quotas: Kind<QuotaView> = {
  name: "Quota",
  columns: [
    { header: "ROLE", value: (row) => row.role },
    amountsColumn("GUARANTEE", (row) => row.guarantees),
    amountsColumn("LIMIT", (row) => row.limits),
    amountsColumn("CONSUMED", (row) => row.consumed),
  ],
};

export const weights: Kind<Pick<RoleView, "role" | "weight">> = {
  name: "Weight",
  columns: [
    { header: "ROLE", value: (row) => row.role },
    { header: "WEIGHT", value: (row) => row.weight, align: "right" },
  ],
};

export const roles: Kind<RoleView> = {
  name: "Role",
  columns: [
    ...weights.columns,
    { header: "FRAMEWORKS", value: (row) => row.frameworks, align: "right" },
    amountsColumn("ALLOCATED", (row) => row.allocated),
    amountsColumn("RESERVED", (row) => row.reserved),
    amountsColumn("GUARANTEE", (row) => row.guarantees),
    amountsColumn("LIMIT", (row) => row.limits),
    amountsColumn("CONSUMED", (row) => row.consumed, true),
    amountsColumn("OFFERED", (row) => row.offered, true),
    { header: "PRIORITY", value: (row) => row.priority ?? "normal", wide: true },
  ],
};
