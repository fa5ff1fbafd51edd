package rafthttp

// Finds the socket in a connection of etcd. Hawser takes over a plain socket, and copies the bytes of
// any other connection.

import (
	"crypto/tls"
	"net"
	"reflect"
)

// wrappers has the field with the inner connection, by the type of etcd's wrappers. None of them
// changes bytes, or holds any after a whole request was read.
var wrappers = map[string]string{
	"cmux.MuxConn":            "Conn",
	"transport.timeoutConn":   "Conn",
	"transport.keepAliveConn": "TCPConn",
}

// unwrapped returns a connection without the wrappers of etcd.
func unwrapped(conn net.Conn) net.Conn {
	value := reflect.Indirect(reflect.ValueOf(conn))
	if name, ok := wrappers[value.Type().String()]; ok {
		if field := value.FieldByName(name); field.IsValid() {
			if inner, ok := field.Interface().(net.Conn); ok {
				return unwrapped(inner)
			}
		}
	}
	return conn
}

// encryptedConn shows Hawser the socket below TLS, from which it learns of gaps in the network.
type encryptedConn struct{ *tls.Conn }

func (c encryptedConn) NetConn() net.Conn { return unwrapped(c.Conn.NetConn()) }

// forHawser returns an upgraded connection in the form that costs Hawser the least.
func forHawser(conn net.Conn) net.Conn {
	conn = unwrapped(conn)
	if encrypted, ok := conn.(*tls.Conn); ok {
		return encryptedConn{encrypted}
	}
	return conn
}
