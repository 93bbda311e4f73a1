import { type Dispatcher, EnvHttpProxyAgent, fetch, Pool } from 'undici';
import { rootMessage } from './download.ts';
import { proxyIn, proxyRefusal } from './proxy.ts';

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
  throw new Error(`the proxy ${origin} ${proxyRefusal(answer.statusCode)}`);
}
