FROM debian-nginx
RUN mkdir -p /var/lib/nginx
COPY nginx.conf /
CMD ["/usr/sbin/nginx", "-e", "stderr", "-c", "/nginx.conf"]
