/** The harness runs either from the sources of a checkout, or from the bundle in `dist/src/chaos`, which the packages contain. */

/** Defined by scripts/build/bundle.js. */
declare const CHAOS_BUNDLE: true | undefined;

/** In the bundle, all programs and scripts are in one directory. */
export const IS_BUNDLED: boolean = typeof CHAOS_BUNDLE !== "undefined";

/** The command that starts this harness. */
export const INVOCATION: string = IS_BUNDLED ? "mesarch chaos" : "npm run chaos --";
