import { Connector } from '../../peer/membership/connector.ts';
import { Members } from '../../peer/membership/members.ts';
import { Hello } from '../../protocols/hello/hello.ts';
import type { Network } from '../../protocols/network.ts';
import { manifestDigests } from '../../src/config/run-identity.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { testManifest } from './manifest.ts';
import type { SimulatedWorld } from './simulated-world.ts';

/** The half of a peer that gets to know others. */
export interface Guest {
  readonly network: Network;
  readonly connector: Connector;
  readonly members: Members;
  /** What happened, in order. */
  readonly happened: string[];
  /** The addresses that it dialed, each with its time. */
  readonly dials: string[];
}

/** Under which an earlier process of a guest published. */
export const formerOf = (name: PeerName): OriginKey => `${name}/00000000000000ff`;

export async function guestOf(
  world: SimulatedWorld,
  name: PeerName,
  manifest: Manifest = testManifest(),
): Promise<Guest> {
  const happened: string[] = [];
  const dials: string[] = [];
  const members = new Members(world.clock, (member, change) => happened.push(`${member.name} ${change}`));
  let connector!: Connector;
  const network = await world.start(name, (network) => {
    const dial = network.dial.bind(network);
    network.dial = (address, signal) => {
      dials.push(`${address} at ${world.clock.nowMs()}`);
      return dial(address, signal);
    };
    const hello = new Hello({ network, clock: world.clock }, manifestDigests(manifest));
    connector = new Connector(
      { network, hello, clock: world.clock, members },
      {
        dialsAll: true,
        // It has one update of everybody.
        lacks: (origin, sequence) => origin !== `${name}/0000000000000001` && sequence > 1,
        onAdmitted: (peer) => happened.push(`admitted ${peer}`),
        onMentioned: (origin) => happened.push(`mentioned ${peerOf(origin)}`),
        onRefused: (peer, error) => happened.push(`refused ${peer}: ${error.code}`),
        onOutOfReach: (peer) => happened.push(`out of reach ${peer}`),
        onBanned: (peer) => happened.push(`banned ${peer}`),
      },
    );
    hello.start();
    connector.start();
  });
  return { network, connector, members, happened, dials };
}
