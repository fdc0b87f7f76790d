/** Types that check, at compile time, that something can be cloned, logged and replayed. */

/** `T` with every function in it, at any depth, replaced by `never`. */
export type WithoutFunctions<T> = T extends (...args: never[]) => unknown
  ? never
  : T extends string | number | bigint | boolean | null | undefined | Uint8Array
    ? T
    : T extends ReadonlyMap<infer K, infer V>
      ? ReadonlyMap<WithoutFunctions<K>, WithoutFunctions<V>>
      : { readonly [K in keyof T]: WithoutFunctions<T[K]> };

/** Does not compile unless `T` is assignable to `U`; the error names the member that is not. */
export type AssertAssignable<T extends U, U> = T;
