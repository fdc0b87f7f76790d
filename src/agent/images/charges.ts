/** Each layer and image is charged to the owner and project that pulled it. The charge is its label in containerd, and disappears with it. */
import { hash } from "node:crypto";

export interface Account {
  readonly owner: string;
  /** See `ImageRequest.project`. */
  readonly project?: string | undefined;
}

export interface Amounts {
  readonly bytes: number;
  /** Inodes. */
  readonly files: number;
  /** The names under which images are stored. A name counts several times if its image has many layers. */
  readonly images: number;
}

export type Charge = Account & Amounts;

export const NOTHING: Amounts = { bytes: 0, files: 0, images: 0 };
/** Stands for the runs without an owner, and for the pulls of release 0.4.0 or older. */
export const NO_OWNER: Account = { owner: "" };
const CHARGE_LABEL = "mesarch/charge";
const OWNER_LABEL = "mesarch/owner";

export function chargeLabels(charge: Charge | undefined): Record<string, string> {
  return charge === undefined ? {} : { [CHARGE_LABEL]: JSON.stringify(charge), [OWNER_LABEL]: hash("sha256", charge.owner) };
}

/** Returns the filter with which containerd lists the layers or images that are charged to an owner. */
export function ownerFilter(owner: string): string {
  return `labels."${OWNER_LABEL}"==${hash("sha256", owner)}`;
}

/** Adds up the charges of each account. */
export function totalsOf(charges: readonly Charge[]): Charge[] {
  return [...Map.groupBy(charges, ({ owner, project = "" }) => `${project} ${owner}`).values()].map((each) => ({
    ...each[0]!,
    bytes: sum(each, "bytes"),
    files: sum(each, "files"),
    images: sum(each, "images"),
  }));
}

export function sum(charges: readonly Charge[], measure: keyof Amounts): number {
  return charges.reduce((total, charge) => total + charge[measure], 0);
}

/** Returns undefined for what was pulled without an owner, or by release 0.4.0 or older. */
export function chargeIn(labels: Readonly<Record<string, string>>): Charge | undefined {
  const text = labels[CHARGE_LABEL];
  return text === undefined ? undefined : (JSON.parse(text) as Charge);
}
