import { isIPv6 } from 'node:net';
import { describe, it } from 'vitest';
import { type Hosts, whyHostsUnavailable } from '../../runner/local/hosts.ts';

/** Of no host: what is sent there is lost. */
const NOBODY = '02:00:00:00:ff:ff';

/** Tests that need hosts; where the machine allows none, one skipped test tells why. */
export function describeOnHosts(title: string, tests: () => void): void {
  const lack = whyHostsUnavailable();
  if (lack === null) describe(title, tests);
  else it.skip(`${title}: no hosts here (${lack})`, () => {});
}

/** Addresses from which nothing ever comes back, not even that nobody is there. */
export function swallow(hosts: Hosts, addresses: readonly string[]): void {
  for (const host of hosts.names) {
    for (const address of addresses) {
      const family = isIPv6(address) ? '-6' : '-4';
      hosts.run(host, 'ip', family, 'route', 'add', address, 'dev', 'eth0');
      hosts.run(host, 'ip', 'neighbor', 'replace', address, 'lladdr', NOBODY, 'nud', 'permanent', 'dev', 'eth0');
    }
  }
}

/** From now on what a host sends is lost, and what is sent to it: without a word, as where a cable is pulled far away. */
export function cutOff(hosts: Hosts, host: string): void {
  hosts.onBridge('ip', 'link', 'set', 'dev', host, 'nomaster');
}

export function rejoin(hosts: Hosts, host: string): void {
  hosts.onBridge('ip', 'link', 'set', 'dev', host, 'master', 'bridge');
}
