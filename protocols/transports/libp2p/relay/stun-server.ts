import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import { isIPv6 } from 'node:net';
import { multiaddr } from '@multiformats/multiaddr';

const HEADER_BYTES = 20;
const BINDING_REQUEST = 0x0001;
const BINDING_RESPONSE = 0x0101;
const MAGIC_COOKIE = 0x2112a442;
const XOR_MAPPED_ADDRESS = 0x0020;

/**
 * Answers STUN binding requests (RFC 8489), from which a peer behind a NAT learns its public address. The socket emits
 * `error` if the port cannot be bound.
 *
 * @param admits Returns whether to answer an IP address.
 */
export function serveStun({ host, port }: { host: string; port: number }, admits: (host: string) => boolean): Socket {
  const socket = createSocket(isIPv6(host) ? { type: 'udp6', ipv6Only: true } : { type: 'udp4' });
  socket.on('message', (request, sender) => {
    if (!isBindingRequest(request) || sender.port === 0 || !admits(sender.address)) return;
    // A response that cannot be sent is like a lost one: the client repeats its request.
    socket.send(bindingResponse(request, sender), sender.port, sender.address, () => {});
  });
  return socket.bind(port, host);
}

function isBindingRequest(message: Buffer): boolean {
  if (message.length < HEADER_BYTES) return false;
  return message.readUInt16BE(0) === BINDING_REQUEST && message.readUInt32BE(4) === MAGIC_COOKIE;
}

function bindingResponse(request: Buffer, { address, family, port }: RemoteInfo): Buffer {
  // A binary multiaddr is one byte for the protocol, followed by the address.
  const ip = multiaddr(`/${family === 'IPv6' ? 'ip6' : 'ip4'}/${address.split('%')[0]}`).bytes.subarray(1);
  // The cookie and the transaction ID are echoed, and are also the XOR mask.
  const mask = request.subarray(4, HEADER_BYTES);
  const response = Buffer.alloc(HEADER_BYTES + 8 + ip.length);
  response.writeUInt16BE(BINDING_RESPONSE, 0);
  response.writeUInt16BE(response.length - HEADER_BYTES, 2);
  response.set(mask, 4);
  const attribute = response.subarray(HEADER_BYTES);
  attribute.writeUInt16BE(XOR_MAPPED_ADDRESS, 0);
  attribute.writeUInt16BE(attribute.length - 4, 2);
  attribute.writeUInt16BE(family === 'IPv6' ? 2 : 1, 4);
  attribute.writeUInt16BE(port ^ mask.readUInt16BE(0), 6);
  for (const [i, byte] of ip.entries()) attribute[8 + i] = byte ^ mask[i]!;
  return response;
}
