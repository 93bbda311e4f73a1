import { isIPv6 } from 'node:net';
import { describe } from 'vitest';
import { type Hosts, whyHostsUnavailable } from '../../runner/local/hosts.ts';

/** A MAC address that no host has. */
const NOBODY = '02:00:00:00:ff:ff';

/** Declares tests that need network namespaces. */
export function describeOnHosts(title: string, tests: () => void): void {
  const lack = whyHostsUnavailable();
  describe.skipIf(lack !== null)(lack === null ? title : `${title} (${lack})`, { tags: 'root' }, tests);
}

/** Silently drops all packets to these addresses. */
export function swallow(hosts: Hosts, addresses: readonly string[]): void {
  for (const host of hosts.names) {
    for (const address of addresses) {
      const family = isIPv6(address) ? '-6' : '-4';
      hosts.run(host, 'ip', family, 'route', 'add', address, 'dev', 'eth0');
      hosts.run(host, 'ip', 'neighbor', 'replace', address, 'lladdr', NOBODY, 'nud', 'permanent', 'dev', 'eth0');
    }
  }
}

/** Silently drops all packets from and to a host. */
export function cutOff(hosts: Hosts, host: string): void {
  hosts.onBridge('ip', 'link', 'set', 'dev', host, 'nomaster');
}

export function rejoin(hosts: Hosts, host: string): void {
  hosts.onBridge('ip', 'link', 'set', 'dev', host, 'master', 'bridge');
}
