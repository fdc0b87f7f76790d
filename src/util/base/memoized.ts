import { HiddenProperty } from "./hidden-property.ts";

/** Caches the result of `make` for each object, for the lifetime of that object. */
export function memoized<K extends object, V extends NonNullable<unknown>>(make: (key: K) => V): (key: K) => V {
  const cache = new HiddenProperty<K, V>();
  return (key) => {
    let value = cache.get(key);
    if (value === undefined) cache.set(key, (value = make(key)));
    return value;
  };
}
