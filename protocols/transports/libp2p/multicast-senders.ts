import { networkInterfaces } from 'node:os';
import multicastDns, { type MulticastDNS } from 'multicast-dns';

/** A host of containers may have hundreds of interfaces. */
const MAX_INTERFACES = 32;

/** The library's types omit the method that its queries and responses go through. */
export type MdnsSocket = MulticastDNS & { send(packet: object): void };

/** Sends mDNS packets on every interface. One socket would follow only the default route. */
export class MulticastSenders {
  readonly #byAddress = new Map<string, MdnsSocket>();

  /** Returns a sender for each interface that exists now, and closes the others. */
  current(): MdnsSocket[] {
    const addresses = Object.values(networkInterfaces())
      .flatMap((each) => each?.find(({ family }) => family === 'IPv4')?.address ?? [])
      .slice(0, MAX_INTERFACES);
    this.close(addresses);
    for (const address of addresses.filter((each) => !this.#byAddress.has(each))) {
      const sender = multicastDns({ interface: address, bind: '0.0.0.0' }) as MdnsSocket;
      // Discovery names the likely causes if no interface brings an answer.
      sender.on('error', () => {});
      this.#byAddress.set(address, sender);
    }
    return [...this.#byAddress.values()];
  }

  close(except: readonly string[] = []): void {
    for (const [address, sender] of this.#byAddress) {
      if (except.includes(address)) continue;
      sender.destroy();
      this.#byAddress.delete(address);
    }
  }
}
