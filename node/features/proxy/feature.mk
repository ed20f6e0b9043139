NEEDS_proxy := gateway
PARTS_proxy := tcpproxy
FORMER_NAMES_proxy := tcpproxy
