import { once } from 'node:events';
import { get } from 'node:http';

/** Requests a URL with another `Host` header, which `fetch` does not allow, and returns the status. */
export async function statusFor(url: string, host: string): Promise<number> {
  const [response] = await once(get(url, { headers: { host }, agent: false }), 'response');
  response.destroy();
  return response.statusCode;
}
