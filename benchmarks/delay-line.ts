import { once } from 'node:events';
import type { Hosts } from '../runner/local/hosts.ts';

/** Routes what a host sends from its address through a delay line, and from there on its usual way. */
export async function delayOutgoing(
  hosts: Hosts,
  host: string,
  address: string,
  python: string,
  ms: number,
): Promise<void> {
  const line = hosts.spawn(host, [python, 'benchmarks/delay_line.py', 'delay', String(ms)]);
  await once(line.stdout!, 'data');
  const script = `cd /proc/sys/net/ipv4
    echo 1 | tee ip_forward conf/all/accept_local conf/delay/accept_local
    echo 0 | tee conf/all/rp_filter conf/delay/rp_filter conf/eth0/rp_filter
    ip link set delay up txqueuelen 5000
    ip route add default dev delay src ${address} table 100
    ip rule add iif lo table 100`;
  hosts.run(host, 'sh', '-ec', script);
}
