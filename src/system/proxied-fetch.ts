/**
 * A `fetch` that honors `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, in upper or lower case. Node's own `fetch` needs a
 * flag for this, and older versions do not support it. Proxy errors include the proxy's address.
 *
 * @throws CONFIG_INVALID if a variable is not a valid proxy URL.
 */
export const proxiedFetch: typeof globalThis.fetch = async (input, init) => {
  // Imported lazily, because most commands download nothing.
  const { openRoute } = await import('./proxy-route.ts');
  const { fetch, dispatcher } = (route ??= openRoute(process.env));
  // The casts bridge undici's and Node's separate type declarations of the Fetch standard.
  return (await fetch(input as never, { ...(init as object), dispatcher })) as unknown as Response;
};

let route: ReturnType<typeof import('./proxy-route.ts').openRoute> | undefined;
