# Debian's reverse proxies in front of member 1, with the configuration files of their packages. Only
# paths, the port and the line that names the node are changed. Each runs as one process.
PROXIES=$BUILD/proxies

front_url() { # NAME
    echo "http://127.0.0.1:$(<"$DIR/$1.port")"
}

front_start() { # nginx, apache or haproxy
    [ -d "$PROXIES" ] || skip "no reverse proxies here: deploy/deps.sh proof unpacks them"
    free_port >"$DIR/$1.port"
    "$1_start" "$(<"$DIR/$1.port")"
    wait_for 15 curl -sf "$(front_url "$1")/health"
}

nginx_start() { # PORT
    local kind
    {
        for kind in client_body proxy fastcgi uwsgi scgi; do echo "${kind}_temp_path $DIR/$kind;"; done
        echo "server { listen 127.0.0.1:$1; location / { proxy_pass $(node_url 1); } }"
    } >"$DIR/site.conf"
    sed "/^user /d; s,/etc/nginx/sites-enabled/\*,$DIR/site.conf,; s,/etc/nginx,$PROXIES&,
        s,/run/\|/var/log/nginx/,$DIR/nginx-," "$PROXIES/etc/nginx/nginx.conf" >"$DIR/nginx.conf"
    background nginx "$PROXIES/usr/sbin/nginx" -e stderr -c "$DIR/nginx.conf" \
        -g 'daemon off; master_process off;'
}

# The modules are those that the package enables, with compression, and the proxy.
apache_start() { # PORT
    local module file
    cp -R "$PROXIES/etc/apache2" "$DIR/apache"
    for module in mpm_event authz_core authz_host authn_core auth_basic access_compat authn_file \
        authz_user alias dir autoindex env mime negotiation setenvif filter deflate status reqtimeout \
        proxy proxy_http; do
        for file in "$DIR/apache/mods-available/$module".{load,conf}; do
            [ ! -f "$file" ] || cp "$file" "$DIR/apache/mods-enabled/"
        done
    done
    printf '%s\n' "Listen 127.0.0.1:$1" "ServerName localhost" "ProxyPass / $(node_url 1)/" \
        >"$DIR/apache/ports.conf"
    APACHE_RUN_DIR=$DIR APACHE_PID_FILE=$DIR/apache.id APACHE_LOG_DIR=$DIR \
        APACHE_RUN_USER=www-data APACHE_RUN_GROUP=www-data \
        background apache /usr/sbin/apache2 -X -d "$DIR/apache"
}

haproxy_start() { # PORT
    {
        sed "/^\s*\(chroot\|stats\|user\|group\|daemon\)\b/d; s,/etc/haproxy,$PROXIES&," \
            "$PROXIES/etc/haproxy/haproxy.cfg"
        printf '%s\n' "listen cofre" " bind 127.0.0.1:$1" " server node 127.0.0.1:$(<"$DIR/1.client")"
    } >"$DIR/haproxy.cfg"
    background haproxy "$PROXIES/usr/sbin/haproxy" -db -n 100 -f "$DIR/haproxy.cfg"
}
