// node relay.mjs FROM TO passes connections on until its input ends. Each is a port of loopback, or the path of a socket, which leads
// from one network namespace to another.

import net from 'node:net';
import {pipeline} from 'node:stream';

const [from, to] = process.argv.slice(2).map(place => (Number(place) ? {host: '127.0.0.1', port: Number(place)} : {path: place}));
const options = {allowHalfOpen: true, noDelay: true};

net.createServer(options, near => pipeline(near, net.connect({...to, ...options}), near, () => {})).listen(from, () => console.log('listening'));
process.stdin.on('end', () => process.exit()).resume();
