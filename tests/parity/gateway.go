package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
)

type jsonRange struct {
	Key []byte `json:"key"`
	End []byte `json:"range_end,omitempty"`
}

type jsonKV struct {
	Key, Value []byte
}

// post sends a request on a new HTTP/1.1 connection, which is closed when ctx is canceled.
func (t *target) post(ctx context.Context, path string, message any) (*json.Decoder, error) {
	body, err := json.Marshal(message)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, t.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if t.token != "" {
		request.Header.Set("Authorization", t.token)
	}
	transport := &http.Transport{TLSClientConfig: t.tls}
	context.AfterFunc(ctx, transport.CloseIdleConnections)
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return json.NewDecoder(response.Body), nil
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	if response.StatusCode == http.StatusTooManyRequests || response.StatusCode == http.StatusServiceUnavailable {
		return nil, fail(rejected, "%s: %s", response.Status, text)
	}
	return nil, fail(otherError, "%s: %s", response.Status, text)
}

func (t *target) listJSON(ctx context.Context, keys int) error {
	body, err := t.post(ctx, "/v3/kv/range", jsonRange{[]byte(keyPrefix), []byte(keyAt(keys))})
	if err != nil {
		return err
	}
	var response struct{ Kvs []jsonKV }
	if err := body.Decode(&response); err != nil {
		return err
	}
	for i, kv := range response.Kvs {
		if err := expectPair(kv.Key, kv.Value, i, objectValue); err != nil {
			return err
		}
	}
	return expectCount("listed keys", len(response.Kvs), keys)
}

// nextJSONEvents returns the events of the next watch response.
func nextJSONEvents(body *json.Decoder) ([]struct{ Kv jsonKV }, error) {
	var response struct {
		Error  json.RawMessage
		Result struct {
			Canceled bool
			Reason   string `json:"cancel_reason"`
			Events   []struct{ Kv jsonKV }
		}
	}
	if err := body.Decode(&response); err != nil {
		return nil, fail(disconnected, "reading a watch: %v", err)
	}
	if response.Error != nil || response.Result.Canceled {
		return nil, fail(rejected, "a watch was canceled: %s%s", response.Error, response.Result.Reason)
	}
	return response.Result.Events, nil
}

// jsonConnections opens n HTTP connections with one watch each.
func jsonConnections(t *target) step {
	return t.growingAudience(func(ctx context.Context, _ int, key string) (receiver, error) {
		body, err := t.post(ctx, "/v3/watch", map[string]any{"create_request": jsonRange{Key: []byte(key)}})
		if err != nil {
			return nil, connectionError(err)
		}
		if _, err := nextJSONEvents(body); err != nil {
			return nil, err
		}
		return func() ([]byte, []byte, error) {
			events, err := nextJSONEvents(body)
			if err == nil {
				err = expectCount("events", len(events), 1)
			}
			if err != nil {
				return nil, nil, err
			}
			return events[0].Kv.Key, events[0].Kv.Value, nil
		}, nil
	})
}
