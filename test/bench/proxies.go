package main

// peerProxy is another proxy. Like a route, each keeps its connections to the task, adds X-Forwarded-For and writes no log.
// CONFIG, DIR, PLAIN, SECURE and TASK are replaced in its arguments and its configuration.
type peerProxy struct{ name, args, config string }

var peerProxies = []peerProxy{
	{"traefik", "--entrypoints.a.address=:PLAIN --entrypoints.b.address=:SECURE --providers.file.filename=CONFIG --global.checknewversion=false", `
http:
  routers:
    a: {rule: 'PathPrefix("/")', entryPoints: [a], service: page}
    b: {rule: 'PathPrefix("/")', entryPoints: [b], service: page, tls: {}}
  services: {page: {loadBalancer: {servers: [{url: "http://TASK"}]}}}
tls: {stores: {default: {defaultCertificate: {certFile: DIR/site.pem, keyFile: DIR/site.pem.key}}}}
`},
	{"caddy", "run --adapter caddyfile --config CONFIG", `{
	admin off
	auto_https off
}
:PLAIN {
	reverse_proxy TASK
}
:SECURE {
	tls DIR/site.pem DIR/site.pem.key
	reverse_proxy TASK
}
`},
	{"haproxy", "-db -f CONFIG", `listen page
	bind :PLAIN
	bind :SECURE ssl crt DIR/site.pem alpn h2,http/1.1
	mode http
	option forwardfor
	http-reuse always
	timeout connect 2s
	timeout client 60s
	timeout server 60s
	server task TASK
`},
	{"nginx", "-e stderr -c CONFIG", `daemon off; master_process off; user root; pid DIR/nginx.pid;
events {}
http {
	access_log off; keepalive_requests 1000000;
	client_body_temp_path DIR; proxy_temp_path DIR; fastcgi_temp_path DIR; uwsgi_temp_path DIR; scgi_temp_path DIR;
	upstream page { server TASK; keepalive 64; keepalive_requests 1000000; }
	server {
		listen PLAIN; listen SECURE ssl http2;
		ssl_protocols TLSv1.3; ssl_certificate DIR/site.pem; ssl_certificate_key DIR/site.pem.key;
		location / { proxy_pass http://page; proxy_http_version 1.1; proxy_set_header Connection ""; proxy_set_header X-Forwarded-For $remote_addr; }
	}
}
`},
}
