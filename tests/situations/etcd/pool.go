package main

import "reflect"

// closeIdleConnections empties the pool of etcd's stock transport. That pool keeps up to 1024 connections
// to each member without a time limit, which would look like a leak.
func (s *server) closeIdleConnections() {
	etcd := s.etcd.Load()
	if etcd == nil {
		return
	}
	transport := reflect.ValueOf(etcd.Server).Elem().FieldByName("r").FieldByName("transport").Elem().Elem()
	if stock := transport.FieldByName("http"); stock.IsValid() {
		transport = reflect.Indirect(stock)
	}
	field := transport.FieldByName("pipelineRt")
	pool := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Interface()
	pool.(interface{ CloseIdleConnections() }).CloseIdleConnections()
}
