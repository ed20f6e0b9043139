NEEDS_proxy := gateway
PARTS_proxy := tcpproxy
