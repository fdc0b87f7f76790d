/** The users that `--separate-users` assigns to principals. An agent creates the account of such a user when a task first needs it. */

const PREFIX = "mesarch-t-";

/** Different principals get different names: `ads` is `mesarch-t-ads`, and `ann@ads` is `mesarch-t-ann_40_ads`. */
export function tenantUser(principal: string): string {
  return PREFIX + principal.replaceAll(/[^a-z0-9-]/g, (character) => `_${character.charCodeAt(0).toString(16)}_`);
}

export function isTenantUser(user: string): boolean {
  return user.startsWith(PREFIX) && /^[a-z0-9_-]+$/.test(user);
}
