import { type Dispatcher, EnvHttpProxyAgent, fetch, Pool } from 'undici';
import { rootMessage } from '../../src/support/download.ts';
import { MurmurError } from '../../src/support/errors.ts';

/** Supported proxy URL schemes. */
const PROTOCOLS = new Set(['http:', 'https:', 'socks5:', 'socks:']);

/** Returns a `fetch` and a dispatcher that use the proxies configured in the environment. */
export function openRoute(env: NodeJS.ProcessEnv) {
  const dispatcher = new EnvHttpProxyAgent({
    httpProxy: proxyIn(env, 'http_proxy'),
    httpsProxy: proxyIn(env, 'https_proxy'),
    clientFactory: ({ origin }, options) => {
      const pool = new Pool(origin, options);
      const connect = pool.connect.bind(pool) as Connect;
      return Object.assign(pool, { connect: (options: object) => openTunnel(origin, () => connect(options)) });
    },
    // Do not tunnel plain HTTP, because many proxies allow CONNECT only to the HTTPS port.
    proxyTunnel: false,
  });
  return { fetch, dispatcher };
}

type Connect = (options: object) => Promise<Dispatcher.ConnectData>;

/** Opens a tunnel through the proxy at `origin`. Errors include the proxy's address. */
async function openTunnel(origin: string, connect: () => ReturnType<Connect>): ReturnType<Connect> {
  const answer = await connect().catch((error) => {
    throw new Error(`cannot connect through the proxy ${origin}: ${rootMessage(error)}`);
  });
  if (answer.statusCode === 200) return answer;
  answer.socket.on('error', () => {}).destroy();
  const hint = answer.statusCode === 407 ? ' (add your credentials: http://NAME:PASSWORD@HOST:PORT)' : '';
  throw new Error(`the proxy ${origin} refused the connection with status ${answer.statusCode}${hint}`);
}

/** Returns the proxy URL in an environment variable (lower or upper case), or an empty string if it is not set. */
function proxyIn(env: NodeJS.ProcessEnv, name: string): string {
  const field = env[name] === undefined ? name.toUpperCase() : name;
  const text = env[field]?.trim() ?? '';
  if (text === '') return '';
  // Accept HOST:PORT without a scheme, as curl does.
  const address = /^[a-z][a-z\d+.-]*:\/\//i.test(text) ? text : `http://${text}`;
  if (URL.canParse(address) && PROTOCOLS.has(new URL(address).protocol)) return address;
  // Do not print the value, which may contain a password.
  const problem = 'is not a valid proxy URL';
  throw new MurmurError({
    code: 'CONFIG_INVALID',
    field,
    problem,
    hint: 'use a URL such as http://proxy.example:3128',
  });
}
